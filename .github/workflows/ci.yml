name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    # Debian, because the tests take etcd, NATS and Prometheus from it. Some make namespaces, which needs privileges.
    container:
      image: debian:13
      options: --privileged --init
    timeout-minutes: 60
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git make python3 python3-venv
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: .ci/run
