# Development tasks. Each target creates or updates .venv as needed. Run `make` to list the targets.
.PHONY: help demo cluster fleet server test check lint coverage docs bench package lock clean
VENV = .venv
BIN = $(VENV)/bin
# The tests start the application hundreds of times, so always cache bytecode, regardless of the shell's setting.
export PYTHONDONTWRITEBYTECODE =

help:
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "make %-10s%s\n", $$1, $$2 }' Makefile
	@echo "Lab and other developer tools: $(BIN)/python -m tests.tools --help"

demo: ## open the app on a local demo cluster; without a display, run a short tour
	@packaging/make-venv.sh demo $(VENV)
	@echo "Starting the demo …"
	@$(BIN)/python -m helios_desktop --demo --or-terminal

cluster: ## start a real Raft cluster of three PySyncObj nodes; try ARGS=--help
	@packaging/make-venv.sh cluster $(VENV)
	@exec $(BIN)/python server/examples/pysyncobj_cluster.py $(ARGS)

fleet: export PATH := $(PATH):$(or $(HELIOS_NATS),$(CURDIR)/build/nats/usr/sbin):/usr/sbin
fleet: ## start NATS, three recorders and four simulated clusters; try ARGS=--help
	@packaging/make-venv.sh fleet $(VENV)
	@command -v nats-server >/dev/null || packaging/get-servers.sh nats || true
	@exec $(BIN)/python server/examples/recorder_fleet.py $(ARGS)

server: ## install both programs without Qt, for a headless server
	@packaging/make-venv.sh server $(VENV)
	@echo "helios-desktop and helios-gateway are in $(abspath $(BIN))"

test: ## run the quick tests, in a few minutes; ARGS are passed to pytest
	@packaging/make-venv.sh test $(VENV)
	$(BIN)/pytest $(ARGS)

# Tests whose server is unavailable are skipped locally, and fail in CI.
check: lint ## run everything that `make test` skips: lint, docs, slow tests and real-server tests
	-@packaging/get-servers.sh
	$(BIN)/pytest --tier slow $(ARGS)

# Linux-only code is unreachable on other platforms. Separate caches keep the runs from invalidating each other.
MYPY_PRODUCT = $(BIN)/mypy --no-warn-unreachable helios_desktop server/helios_* resources
lint: ## run ruff, import-linter, deptry, vulture, and mypy for Linux, macOS and Windows
	@packaging/make-venv.sh check $(VENV)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy --platform linux
	$(MYPY_PRODUCT) --platform darwin --cache-dir .mypy_cache/darwin
	$(MYPY_PRODUCT) --platform win32 --cache-dir .mypy_cache/win32
	$(BIN)/lint-imports --no-cache
	$(BIN)/vulture
	$(BIN)/deptry helios_desktop server resources --extend-exclude server/examples

coverage: ## run all tests, and write their branch coverage to build/coverage
	@packaging/make-venv.sh check $(VENV)
	-@packaging/get-servers.sh
	$(BIN)/pytest --tier all --cov --cov-report=term --cov-report=html $(ARGS)

docs: ## generate the reference pages, and build the docs as HTML
	@packaging/make-venv.sh check $(VENV)
	PYTHONPATH=packaging $(BIN)/python -m tests.docs.pages
	$(BIN)/python -m sphinx -b html -W --keep-going -q -d build/docs-trees docs build/docs
	@echo "Open build/docs/index.html"

bench: ## run the benchmarks of docs/reference/performance.md; try ARGS=--help
	@packaging/make-venv.sh check $(VENV)
	-@packaging/get-servers.sh
	@$(BIN)/python -m tests.tools.benchmarks $(ARGS)

package: ## build wheel, archive, .deb and .rpm in dist/
	@packaging/make-packages.sh

# uv.lock and pylock.toml would contain the package index's URL. helios_packaging/lock.py reads the "# via" comments.
UPGRADE = --upgrade
lock: ## update the locked versions of all packages; UPGRADE= keeps existing pins where possible
	python=$$(packaging/find-python.sh) && \
	PYTHONPATH=packaging "$$python" -m helios_packaging.installers pip compile $(UPGRADE) --quiet --universal --generate-hashes \
		--python-version $$(cat .python-version) --custom-compile-command "make lock" \
		--all-extras --group build --group package --group setup pyproject.toml -o requirements.lock

clean: ## delete .venv and all build output
	rm -rf .venv build dist .mypy_cache .pytest_cache .ruff_cache .hypothesis
