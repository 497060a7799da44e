# Two commands on a fresh machine (python3 and make): `make demo` and `make test`. Everything else is here for developers.
PYTHON ?= python3
VENV   := .venv
BIN    := $(VENV)/bin
STAMP  := $(VENV)/.installed

# Python runs with its defaults. Its settings can hide bugs, and without cached bytecode every process would compile the package again.
unexport $(filter PYTHON%,$(.VARIABLES))

# Three workers keep two cores busy; a fourth starves tests that depend on timing.
JOBS ?= 3

# Offline tests of the codecs, records, plans and checkers.
QUICK := $(addprefix tests/,core judge/checks judge/outages running/plan protocols records)

.PHONY: setup demo shop quick test test-further test-extended test-root test-truth release-check zoo lint format soak soak-variants soak-truth soak-judge soak-disk soak-power soak-fleet soak-shop soak-rollout soak-search soak-healthy clean help

help:
	@echo "make demo   run the main job: all protocols under load, the Raft leader killed twice, percentiles and a verdict"
	@echo "make shop   run the example shop with a common setting that fails, then with its fix; PAIR=lost-orders selects the plans"
	@echo "make quick  run the fast offline tests"
	@echo "make test   run the main suite in JOBS=3 processes; TESTS=tests/judge selects some"
	@echo "make test-further   run the tests marked further: more cases of the same features"
	@echo "make test-extended   run the tests marked extended: long end-to-end variants"
	@echo "make test-root   as root, run the tests marked root"
	@echo "make test-truth   run the tests marked truth: verdicts and counts of simulated runs against the simulation's log"
	@echo "make release-check   as root, run every CI job on HEAD without the exhaustive variants (about two hours; it resumes; ONLY='run soak' selects jobs)"
	@echo "make zoo    plant every known bug, 20 seeds each with healthy twins, and see whether the judge notices (hours; SEEDS=2 is short)"
	@echo "make lint   ruff, mypy --strict, import layers, private names"
	@echo "make soak   play SEEDS=20000 simulated Raft clusters and check every invariant after every step, then run all tests marked soak"
	@echo "make soak-variants   run the tests marked exhaustive, which the release check leaves to the nightly jobs"
	@echo "make soak-truth   compare verdicts and counts with the log of a misbehaving server: every case, offline and end to end"
	@echo "make soak-judge   compare the judge with exhaustive ones on HISTORIES=100000 random histories of each model"
	@echo "make soak-disk   play EXAMPLES=20000 random examples on disks that lose their power, and compare them with a model"
	@echo "make soak-power   cut the power of our Raft nodes a hundred times under load: nothing acknowledged may be lost"
	@echo "make soak-fleet   run master and workers for DURATION=1h and see whether memory, files, threads and greenlets stay flat"
	@echo "make soak-shop   run each plan of the example shop RUNS=10 times and compare the counts with its tables; PLANS selects some"
	@echo "make soak-rollout   as root, run the shop's rollout pair RUNS=10 times on a private Kubernetes"
	@echo "make soak-search   explore must find the known bugs and nothing in healthy clusters, and shrink must shorten them (two hours)"
	@echo "make soak-healthy   at least 49 of 50 runs of healthy plans must be VALID (half an hour)"
	@echo "make setup  create .venv from requirements.lock (done by all the others when needed)"

setup: $(STAMP)

$(STAMP): requirements.lock pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit("swarmproof needs Python 3.11 or newer, this is " + sys.version.split()[0]) if sys.version_info < (3, 11) else None'
# A setup that was interrupted, or whose Python is gone, leaves a .venv without a working pip: it is made anew.
	@$(BIN)/python -m pip --version >/dev/null 2>&1 || said=$$($(PYTHON) -m venv --clear $(VENV) 2>&1) || { \
		rm -rf $(VENV); \
		if $(PYTHON) -c 'import ensurepip' 2>/dev/null; then echo "cannot make $(VENV): $$said"; \
		else echo "cannot make $(VENV): $(PYTHON) has no venv module; install it (Debian, Ubuntu: apt install python3-venv) and run make again"; fi >&2; \
		exit 1; }
	@echo "installing the locked dependencies into $(VENV) ..."
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-compile --no-deps --require-hashes -r requirements.lock
# pip would compile on one core. Like pip, ignore the files that packages ship for other Python versions.
	@$(BIN)/python -W ignore -m compileall -qq -j 0 $(VENV)/lib || true
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation -e .
	@touch $(STAMP)

demo: setup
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

test-further: setup
	@$(BIN)/python -m pytest -q -n $(JOBS) --job further --durations=20

# Many of these wait, so there are more workers, which take turns.
test-extended: JOBS = 6
test-extended: setup
	@$(BIN)/python -m pytest -q -n $(JOBS) --paced --job extended --durations=20

# Collecting all files would take longer than these tests.
test-root: setup
	@$(BIN)/python -m pytest -q --job root $$(grep -rlE --include='test_*.py' 'mark\.root|also_as_root' tests | sort)

# These only compute, so the cases of one file can be spread over both cores.
test-truth: setup
	@$(BIN)/python -m pytest -q -n 2 --dist=worksteal --job truth tests/ground_truth

release-check:
	@$(PYTHON) scripts/release_check.py $(ONLY)

zoo: setup
	@$(BIN)/swarmproof zoo run --seeds $(or $(SEEDS),20)

lint: setup
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/mypy examples/shop
	@PATH=$(BIN):$$PATH $(BIN)/lint-imports
	@$(BIN)/python -m scripts.privacy

soak: setup
	@$(BIN)/python -m tests.servers.raft.simulator --seeds $(or $(SEEDS),20000) --jobs 2
	@$(BIN)/python -m pytest --job soak

soak-variants: setup
	@$(BIN)/python -m pytest -q -n $(JOBS) --paced -m exhaustive

soak-truth: setup
	@$(BIN)/python -m pytest tests/ground_truth

soak-judge: setup
	@$(BIN)/python -m tests.judge.agreement --histories $(or $(HISTORIES),100000)
	@$(BIN)/python -m tests.judge.transactions.agreement --histories $(or $(HISTORIES),100000) --jobs 2

soak-disk: setup
	@$(BIN)/python -m tests.targets.fuse.model --examples $(or $(EXAMPLES),20000)

soak-power: setup
	@$(BIN)/swarmproof run hundred-power-cuts

soak-fleet: setup
	@$(BIN)/python -m benchmarks.soak_fleet --duration $(or $(DURATION),1h)

soak-shop: JOBS = 2
soak-shop: setup
	@set -f; $(BIN)/python -m tests.examples.soak_shop --runs $(or $(RUNS),10) --jobs $(JOBS) $(PLANS)

soak-rollout: setup
	@.ci/with-kubernetes $(or $(CLUSTER_DIR),build/kubernetes) $(BIN)/python -m tests.systems.kubernetes.shop $(or $(RUNS),10)

soak-search: setup
	@$(BIN)/python -m tests.running.search.soak

soak-healthy: setup
	@$(BIN)/python -m tests.ground_truth.healthy

format: setup
	@$(BIN)/ruff check --fix .
	@$(BIN)/ruff format .

clean:
	rm -rf $(VENV) build *.egg-info .mypy_cache .ruff_cache .pytest_cache .hypothesis
