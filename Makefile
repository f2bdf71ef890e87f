# make quickstart   every stage on real video, then the page (minutes on two cores)
# make demo         what the networks of the box do, on a page (a minute; where there is a box)
# make test         the tests, two at a time (WORKERS=N)   make check   format, lint, types, import law
# make matrix       ZeRO stages and numbers of processes             make setup   .venv alone
# make soak         fifty kills of a run (long; goes on where it was stopped)
# make fuzz         broken inputs of every kind, for an hour
# make docs         the site of docs/, in site/; dead links are errors
# make browser      the report in headless Chromium                  (installs it, as root, where there is none)
# make remote       shards in a bucket, of a server started for them
# make slurm        jobs on a Slurm of two nodes, started for them   (root; installs slurm-wlm, munge)
PYTHON ?= python3
BIN := .venv/bin
READY := .venv/.ready
WORKERS ?= 2

.PHONY: demo quickstart test matrix matrix-core remote slurm browser soak fuzz check docs format setup clean
.DELETE_ON_ERROR:

demo: $(READY)
	@$(BIN)/pvvae demo

quickstart: $(READY)
	@$(BIN)/pvvae pipeline configs/lapped/quickstart/pipeline.yaml --with-parent

# One thread each, on as many cores: a file's tests stay together, so that they share what is trained.
# What Python compiles it keeps, whatever the environment says: the next run begins sooner.
test: $(READY)
	@env -u PYTHONDONTWRITEBYTECODE OMP_NUM_THREADS=1 $(BIN)/pytest -n $(WORKERS) --dist loadfile

# Its files start processes of their own, and have all the minutes they need beside one another.
matrix: $(READY)
	@OMP_NUM_THREADS=1 $(BIN)/pytest -m matrix -n $(WORKERS) --dist loadfile --timeout 1500

# For slow machines: the wheel, the paper's pipelines, and equal results under every ZeRO stage.
matrix-core: $(READY)
	@OMP_NUM_THREADS=1 $(BIN)/pytest -m matrix -n $(WORKERS) --dist loadfile --timeout 1500 \
		tests/stages/test_curves.py tests/stages/test_distillation.py tests/stages/test_lapped_recipe.py \
		tests/stages/test_paper.py tests/stages/test_resume.py tests/pvvae/engine/test_engine.py tests/test_packages.py

# What reads buckets wants an older python-dateutil than training has: it lies apart, and comes first here.
remote: .remote/.ready
	@PYTHONPATH=$(CURDIR)/.remote $(BIN)/pytest -m remote tests/pvvae/data/shards/test_remote.py

.remote/.ready: requirements-remote.lock $(READY)
	@rm -rf .remote
	@$(BIN)/pip install -q --disable-pip-version-check --no-deps --target .remote -r requirements-remote.lock
	@touch $@

slurm: $(READY)
	@$(BIN)/pytest -m slurm -rs

# Playwright drives the system's Chromium; it is no part of what trains, so it is installed here.
browser: $(READY)
	@command -v chromium google-chrome >/dev/null || apt-get install -y -qq chromium >/dev/null
	@$(BIN)/python -c "import playwright" 2>/dev/null || $(BIN)/pip install -q playwright==1.66.1
	@$(BIN)/pytest -m browser tests/pvvae/report/test_in_browser.py

soak: $(READY)
	@$(BIN)/python -m tools.soak

fuzz: $(READY)
	@$(BIN)/python -m tools.fuzz

check: $(READY)
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports --no-cache

# In an environment of its own: what builds pages is no part of what trains.
docs: .venv-docs/.ready
	@.venv-docs/bin/zensical build --strict --clean

.venv-docs/.ready: requirements-docs.lock
	@rm -rf .venv-docs && $(PYTHON) -m venv .venv-docs
	@.venv-docs/bin/pip install -q --disable-pip-version-check -r requirements-docs.lock
	@touch $@

format: $(READY)
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .

setup: $(READY)

# The stamp comes last: an environment without it was interrupted, and is made anew.
$(READY): setup.py requirements.lock requirements-weights.lock tools/setup.sh
	@PYTHON=$(PYTHON) bash tools/setup.sh

clean:
	rm -rf runs data report
