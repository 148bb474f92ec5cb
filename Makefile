# All commands for developers. Each target first creates .venv if it is missing, or updates it if the lock has changed.
.PHONY: help demo server test suite test-pythons test-lowest etcd nats prometheus alerts-proof chaos lint docs screenshots bench gallery monkey fuzz truth lab laptop ssh-proofs layouts mutants hostile hostile-etcd soak package package-test lock venv clean
PYTHON ?= python3
export PYTHON
VENV = .venv
LOCK = requirements.lock
UV = build/uv/bin/uv
# The tests start the program hundreds of times, so it must be compiled only once, whatever the shell has set.
export PYTHONDONTWRITEBYTECODE =
# The folders of the servers that the tests start. If they are empty, the tests search PATH.
HELIOS_ETCD ?= $(wildcard $(CURDIR)/build/etcd/usr/bin)
HELIOS_NATS ?= $(wildcard $(CURDIR)/build/nats/usr/sbin)
HELIOS_PROMETHEUS ?= $(wildcard $(CURDIR)/build/prometheus/usr/bin)
export HELIOS_ETCD HELIOS_NATS HELIOS_PROMETHEUS

help:
	@echo "make demo     open the app on a local demo cluster (without a display: in this terminal)"
	@echo "make server   install both programs into .venv/bin without Qt, for a machine without a screen"
	@echo "make test     run lint, types, import contracts and all tests; about a quarter of an hour on two cores"
	@echo "make test-pythons  run all tests with the oldest and the newest supported Python"
	@echo "make test-lowest   run all tests with the lowest versions of packages that pyproject.toml allows"
	@echo "make etcd     download etcd from Debian; without it, the tests that watch a real etcd cluster are skipped"
	@echo "make nats     download the NATS server from Debian; without it, the tests of several gateways are skipped"
	@echo "make prometheus  download Prometheus and Alertmanager from Debian; without them, the tests of the rules are skipped"
	@echo "make alerts-proof  follow docs/how-to/alerts.md with them, kill a leader and the gateway, and time the alerts; two minutes"
	@echo "make lint     run only ruff, mypy and import-linter"
	@echo "make docs     generate the docs, and build them as HTML"
	@echo "make screenshots  generate the pictures of the docs"
	@echo "make bench    run the benchmarks of docs/reference/performance.md; ARGS=--save saves the results there"
	@echo "make gallery  draw every panel in every state on one page; fails if text is cut off or too faint"
	@echo "make monkey   use the window at random for ten minutes, while its gateways fail"
	@echo "make hostile  attack a running gateway in every known way, about a minute"
	@echo "make hostile-etcd  let a hostile etcd member attack a recorder, and measure what that costs; five minutes"
	@echo "make soak     run the gateway under a constant load for an hour (HELIOS_SOAK_S), one line per minute"
	@echo "make chaos    break etcd and its recorder at random; check the alerts (ARGS=--help), then 1 500 clients; half an hour"
	@echo "make truth    count how often the monitor says something false about a cluster with random faults"
	@echo "make lab      the same for real etcd members under faults; as root, about a quarter of an hour"
	@echo "make layouts  rebuild the files and ports of each etcd distribution, and connect to it; about three minutes"
	@echo "make laptop   a shell on a laptop that reaches three real etcd nodes over SSH; as root"
	@echo "make ssh-proofs  try there what the docs promise about ssh://; as root, about ten minutes"
	@echo "make fuzz     test the simulation and the decoder with random input for some minutes"
	@echo "make mutants  run mutation tests of the pure core, which take hours; ONLY=a.module for one module"
	@echo "make package  build wheel, archive, .deb and .rpm in dist/; make package-test tests them"
	@echo "make lock     update the locked versions of all packages"
	@echo "make clean    delete .venv and everything that was built"

venv:
	@packaging/make-venv.sh test $(VENV) $(LOCK)

demo:
	@packaging/make-venv.sh demo $(VENV) $(LOCK)
	@echo "Starting the demo …"
	@$(VENV)/bin/python -m helios_desktop --demo --or-terminal

server:
	@packaging/make-venv.sh server $(VENV) $(LOCK)
	@echo "helios-desktop and helios-gateway are in $(abspath $(VENV))/bin"

lint: venv
	.venv/bin/ruff check .
	.venv/bin/ruff format --check .
	.venv/bin/mypy
	.venv/bin/lint-imports --no-cache

test: lint suite

# Four workers on two cores: many tests wait, for a process, a socket or the disk.
suite: venv
	QT_QPA_PLATFORM=offscreen $(VENV)/bin/pytest -n 4 --dist worksteal

test-pythons:
	@packaging/test-pythons.sh 3.11 3.14

test-lowest: $(UV)
	$(UV) pip compile --resolution lowest-direct $(COMPILE) --all-extras --group build pyproject.toml -o build/lowest.lock
	$(MAKE) suite VENV=build/lowest LOCK=build/lowest.lock PYTHON="$$(packaging/find-python.sh 3.11)"

etcd nats prometheus:
	@packaging/get-server.sh $@

docs: venv
	PYTHONPATH=packaging .venv/bin/python -m tests.docs.pages
	.venv/bin/python -m sphinx -b html -W --keep-going -q -d build/docs-trees docs build/docs
	@echo "Open build/docs/index.html"

screenshots: venv
	QT_QPA_PLATFORM=offscreen .venv/bin/python -m tests.tools.pictures docs/pictures

bench: venv
	@.venv/bin/python -m tests.tools.benchmarks $(ARGS)

gallery: venv
	.venv/bin/python -m tests.tools.gallery

monkey: venv
	.venv/bin/python -m tests.tools.monkey

fuzz: venv
	HELIOS_FUZZ=1 .venv/bin/pytest -n 2 -m slow --timeout 1800

chaos: venv
	@.venv/bin/python -m tests.tools.chaos $(ARGS)
	@$(if $(ARGS),,.venv/bin/python -m tests.e2e.nats.chaos)

alerts-proof: venv
	@.venv/bin/python -m tests.tools.alerts_proof

hostile-etcd: venv
	@.venv/bin/python -m tests.tools.hostile_etcd $(ARGS)

truth: venv
	@PYTHONPATH=packaging .venv/bin/python -m tests.tools.truth $(ARGS)

lab: venv
	@.venv/bin/python -m tests.tools.lab $(ARGS)

layouts: venv
	@.venv/bin/python -m tests.e2e.etcd.layouts

laptop: venv
	@.venv/bin/python -m tests.tools.lab.laptop $(ARGS)

ssh-proofs: venv
	@.venv/bin/python -m tests.tools.lab.proofs $(ARGS)

mutants: venv
	nice .venv/bin/python -m tests.tools.mutation $(ONLY)

hostile: venv
	HELIOS_HOSTILE=1 .venv/bin/pytest tests/e2e/attacks

soak: venv
	.venv/bin/python -m tests.e2e.attacks.soak

package:
	@packaging/make-packages.sh

package-test:
	@packaging/test-packages.sh

$(UV):
	$(PYTHON) -m venv build/uv
	build/uv/bin/python -m pip install --quiet uv

# The address of the index stays out of the files.
COMPILE = --quiet --universal --generate-hashes --no-header --no-annotate --no-emit-index-url --no-emit-find-links \
	--python-version 3.11

# The first lock decides the versions; the other two follow it. `make lock UPGRADE=` keeps the versions.
UPGRADE = --upgrade
lock: $(UV)
	$(UV) pip compile $(UPGRADE) $(COMPILE) --all-extras --group build pyproject.toml -o requirements.lock
	$(UV) pip compile $(UPGRADE) $(COMPILE) --extra nats --extra uvloop --group build pyproject.toml \
		-o packaging/app.lock --constraint requirements.lock
	$(UV) pip compile $(UPGRADE) $(COMPILE) --group package -o packaging/tools.lock --constraint requirements.lock

clean:
	rm -rf .venv build dist .mypy_cache .pytest_cache .ruff_cache .hypothesis
