# Two commands on a fresh machine (Python 3.15 and make): `make demo` and `make test`. Everything else is here for developers.
IS_NEW_ENOUGH := -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null
PYTHON ?= $(shell python3 $(IS_NEW_ENOUGH) && echo python3 || echo python3.15)
VENV   := .venv
BIN    := $(VENV)/bin
STAMP  := $(VENV)/.installed
# The demo installs only the required dependencies. Other targets add the extras and the development tools.
DEMO_STAMP := $(VENV)/.installed-demo
# The generator of the site has a separate environment, so that no other target installs it.
DOCS_VENV := build/docs-venv

# Python runs with its defaults. Its settings can hide bugs, and without cached bytecode every process would compile the package again.
unexport $(filter PYTHON%,$(.VARIABLES))

# Three workers keep two cores busy; a fourth starves tests that depend on timing.
JOBS ?= 3

# Offline tests of the codecs, records, plans and checkers.
QUICK := $(addprefix tests/,core judge/checks judge/outages supervisor/plan protocols records)

# The long trials of `make soak`. contributing/testing.md describes them.
TRIALS := raft truth judge disk power fleet shop rollout search healthy planted clauses

.PHONY: python setup setup-demo demo shop quick test test-changed test-further test-extended test-root test-site docs release-check zoo lint format soak clean help
# Two installations into .venv must not overlap.
.NOTPARALLEL:

help:
	@echo "make demo           load all protocols, kill the Raft leader twice, and print a verdict"
	@echo "make shop           run the example shop with a setting that fails, then with its fix"
	@echo "make test           run the main suite (5 minutes), or TESTS=tests/judge; make quick takes 30 s"
	@echo "make test-changed   run the long tests that cover your changes (up to 15 minutes)"
	@echo "make lint           check style, types and imports; make format corrects the style"
	@echo "make docs           build the manual as a site, with search and the API reference"
	@echo ".ci/run             as root, run what every change must pass"
	@echo "make release-check  as root, run every test on HEAD (hours; it resumes)"
	@echo "make soak           run a long trial; TRIAL selects one of:"
	@echo "                    $(TRIALS)"
	@echo "make zoo            plant every known bug and see whether it is found (hours)"
	@echo "make setup          install all libraries and tools into .venv; make clean removes it"

REQUIRE_PYTHON = $(PYTHON) $(IS_NEW_ENOUGH) || { \
	echo "swarmproof needs Python 3.15 or newer. Get it from python.org or with 'uv python install 3.15', then put" \
		"python3.15 on your PATH or run 'make PYTHON=/path/to/python'" >&2; exit 1; }

# Prints the Python from which .venv is made.
python:
	@$(REQUIRE_PYTHON); echo $(PYTHON)

setup: $(STAMP)
setup-demo: $(DEMO_STAMP)

$(STAMP): requirements.lock
$(DEMO_STAMP): requirements-demo.lock
$(STAMP) $(DEMO_STAMP): pyproject.toml
# A .venv is made anew if its setup was interrupted, or its Python is gone or too old.
	@$(BIN)/python $(IS_NEW_ENOUGH) && $(BIN)/python -m pip --version >/dev/null 2>&1 && exit; \
	$(REQUIRE_PYTHON); said=$$($(PYTHON) -m venv --clear $(VENV) 2>&1) || { \
		rm -rf $(VENV); \
		if $(PYTHON) -c 'import ensurepip' 2>/dev/null; then echo "cannot make $(VENV): $$said"; \
		else echo "cannot make $(VENV): $(PYTHON) has no venv module; install it (Debian, Ubuntu: apt install python3.15-venv) and run make again"; fi >&2; \
		exit 1; }
	@echo "installing $(filter %.lock,$^) into $(VENV) ..."
	@said=$$($(BIN)/python -m pip install --quiet --disable-pip-version-check --no-compile --no-deps --require-hashes -r $(filter %.lock,$^) 2>&1) || { \
		printf '%s\n' "$$said"; \
		case $$said in *maturin*|*[Ff]ailed*orjson*) echo "orjson has no wheel for Linux with a glibc older than 2.39, and building it needs Rust:" \
			"install Rust (https://rustup.rs) and run make again";; esac; \
		exit 1; } >&2
# pip would compile on one core. Like pip, ignore the files that packages ship for other Python versions.
# We use neither their tests nor Plotly's figure classes, which are two fifths of the demo's byte code.
	@$(BIN)/python -W ignore -m compileall -qq -j 0 -x '/tests/|/plotly/graph_objs/' $(VENV)/lib || true
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation -e .
	@touch $(DEMO_STAMP) $@

demo: setup-demo
	@$(BIN)/swarmproof run demo

# The plans find gunicorn, Celery and nginx through PATH. The first must be invalid (1) or miss a threshold (4).
PAIR ?= lost-orders
RUN_SHOP = PATH="$(abspath $(BIN)):$$PATH:/usr/sbin" $(BIN)/swarmproof run examples/shop/plans/$(PAIR)

shop: setup
	@$(RUN_SHOP).toml; code=$$?; case $$code in 1|4) ;; 0) echo "$(PAIR) was expected to fail" >&2; exit 1;; *) exit $$code;; esac
	@printf '\nThat failure was expected. The same fault again, with this fix:\n\n'
	@diff examples/shop/plans/$(PAIR).toml examples/shop/plans/$(PAIR)-fixed.toml | grep '^[<>]' | grep -v '^. title'; echo
	@$(RUN_SHOP)-fixed.toml

quick: setup
	@$(BIN)/python -m pytest -q -n 2 --job main -m 'not slow' --hypothesis-profile=quick $(QUICK)

test: setup
	@$(BIN)/python -m pytest $(or $(TESTS),-q -n $(JOBS) --job main --durations=5)

test-changed: JOBS = 2
test-changed: setup
	@$(BIN)/python -m tests.support.covering --workers $(JOBS) $(if $(BASE),--base '$(BASE)') $(if $(MINUTES),--minutes $(MINUTES))

test-further: setup
	@$(BIN)/python -m pytest -q -n $(JOBS) --job further --durations=20

# Many of these wait, so there are more workers.
test-extended: JOBS = 6
test-extended: setup
	@$(BIN)/python -m pytest -q -n $(JOBS) --job extended --durations=20

# Collecting all files would take longer than these tests.
test-root: setup
	@$(BIN)/python -m pytest -q --job root $$(grep -rlE --include='test_*.py' 'mark\.root|also_as_root' tests | sort)

test-site: docs
	@$(BIN)/python -m pytest -q --job site $$(grep -rl --include='test_*.py' 'mark\.site' tests | sort)

docs: setup $(DOCS_VENV)/.installed
	@$(BIN)/python -m scripts.site $(DOCS_VENV)/bin/zensical

$(DOCS_VENV)/.installed: requirements-docs.lock $(STAMP)
	@echo "installing the generator of the site into $(DOCS_VENV) ..."
	@$(BIN)/python -m venv --clear --without-pip $(DOCS_VENV)
	@$(BIN)/python -m pip --python $(DOCS_VENV)/bin/python install --quiet --disable-pip-version-check --no-compile --no-deps --require-hashes -r $<
	@touch $@

release-check:
	@$(REQUIRE_PYTHON); $(PYTHON) scripts/release_check.py $(ONLY)

zoo: setup
	@$(BIN)/swarmproof zoo run --seeds $(or $(SEEDS),20)

lint: setup
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/mypy examples/shop
	@PATH=$(BIN):$$PATH $(BIN)/lint-imports
	@$(BIN)/python -m scripts.privacy
	@$(BIN)/python -m scripts.decisions
	@$(BIN)/python -m scripts.layers

SOAK_raft = $(BIN)/python -m tests.servers.raft.simulator --seeds $(or $(SEEDS),20000) --jobs 2
SOAK_truth = $(BIN)/python -m pytest tests/judge/truth
SOAK_judge = $(BIN)/python -m tests.judge.agreement --histories $(or $(HISTORIES),100000) && \
	$(BIN)/python -m tests.judge.transactions.agreement --histories $(or $(HISTORIES),100000) --jobs 2
SOAK_disk = $(BIN)/python -m tests.targets.fuse.model --examples $(or $(EXAMPLES),20000)
SOAK_power = $(BIN)/swarmproof run hundred-power-cuts
SOAK_fleet = $(BIN)/python -m benchmarks.soak_fleet --duration $(or $(DURATION),1h)
SOAK_shop = set -f; $(BIN)/python -m tests.examples.soak_shop --runs $(or $(RUNS),10) --jobs $(JOBS) $(PLANS)
SOAK_rollout = .ci/with-kubernetes $(or $(CLUSTER_DIR),build/kubernetes) $(BIN)/python -m tests.systems.kubernetes.shop $(or $(RUNS),10)
SOAK_search = $(BIN)/python -m tests.supervisor.search.soak
SOAK_planted = $(BIN)/python -m tests.end_to_end.planted.sweep
SOAK_clauses = $(BIN)/python -m tests.judge.outages.clauses $(CLAUSES)
SOAK_healthy = $(BIN)/python -m tests.end_to_end.healthy $(OPTIONS)

TRIAL ?= raft

soak: JOBS = 2
soak: setup
	@$(or $(SOAK_$(TRIAL)),$(error there is no trial '$(TRIAL)'; choose from: $(TRIALS)))

format: setup
	@$(BIN)/ruff check --fix .
	@$(BIN)/ruff format .

clean:
	rm -rf $(VENV) build *.egg-info .mypy_cache .ruff_cache .pytest_cache .hypothesis
