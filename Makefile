# make train                   the overfitting test of the whole chain, on the packaged videos
# make train VIDEOS=DIR SIZE=small   the paper's Transformer on your videos, at a size of configs/sizes
# make quickstart              train small VAEs on the bundled videos and write a report
# make quickstart VIDEOS=DIR   train a VAE and a generator on your own videos
# make demo                    show what the bundled models do
# make setup                   create .venv (PYTHON=PATH chooses its Python); the other targets do this when they need it
# make check                   formatting, lint, types and import order
# make test                    the short tests, in two processes (WORKERS=N)
# make test-all                every test
# make fake-gpu                the CUDA builds of torch and its kernels, on a simulated H800
# make docs                    build the manual into site/
# CONTRIBUTING.md describes the other targets.
BIN := .venv/bin
READY := .venv/.ready
WORKERS ?= 2

.PHONY: demo train quickstart test test-slow test-all matrix matrix-core remote slurm slurm-core browser browser-core latex
.PHONY: fake-gpu fake-gpu-core fake-gpu-setup fake-gpu-compiled fake-gpu-kernels
.PHONY: test-slow-core environments environments-core durations soak fuzz check docs format setup clean always
.DELETE_ON_ERROR:

demo: $(READY)
	@$(BIN)/pvvae demo

# The folder reaches the command through the environment, so neither make nor the shell expands it.
unexport VIDEOS SIZE
# Only the command line sets SIZE: conda's compilers export a variable of that name.
SIZE :=
quickstart: export QUICKSTART_VIDEOS := $(value VIDEOS)
quickstart: $(READY)
ifeq ($(value VIDEOS),)
	@$(BIN)/pvvae pipeline configs/lapped/quickstart/pipeline.yaml controls=true --with-parent
else
	@exec $(BIN)/pvvae pipeline configs/lapped/cpu/pipeline.yaml "videos=$$QUICKSTART_VIDEOS" --with-parent
endif

train: export TRAIN_VIDEOS := $(value VIDEOS)
train: export TRAIN_SIZE := $(or $(value SIZE),overfit)
# The overfitting test starts again every time, so that it tests the present source.
train: $(READY)
	@exec $(BIN)/pvvae pipeline configs/vit/pipeline.yaml "size=$$TRAIN_SIZE" $${TRAIN_VIDEOS:+"videos=$$TRAIN_VIDEOS"} \
		$$([ "$$TRAIN_SIZE" != overfit ] || echo --retrain) --with-parent

# Each worker has one thread and takes whole files, whose tests share their trained fixtures.
# Bytecode is always written, so that the next run starts sooner.
TESTS := env -u PYTHONDONTWRITEBYTECODE OMP_NUM_THREADS=1 $(BIN)/pytest -n $(WORKERS) --dist loadfile
test: $(READY)
	@$(TESTS) --tier quick

test-slow: $(READY)
	@$(TESTS) --tier slow

# CI runs the shorter files, and a few long ones; see tests/support/tiers.py.
test-slow-core: $(READY)
	@$(TESTS) --tier slow-core

# Measures the duration of each test file, from which both tiers are derived.
durations: $(READY)
	@$(TESTS) --store-durations

test-all: test test-slow matrix slurm remote browser latex fake-gpu

# The long tests. Many start several processes, hence the generous timeout.
matrix: $(READY)
	@OMP_NUM_THREADS=1 $(BIN)/pytest -m matrix -n $(WORKERS) --dist loadfile --timeout 1500

# The long tests that CI runs, one of each kind: the ZeRO stages, the paper's configs and pipelines, the wheel,
# offloading, recomputation, rollback, gradient order and sequence parallelism. slurm-core has the overfitting test.
matrix-core: $(READY)
	@OMP_NUM_THREADS=1 $(BIN)/pytest -m matrix -n $(WORKERS) --dist loadfile --timeout 1500 \
		-k 'not (test_shipped_training and not ([cnn/ or [vit/)) and not what_the_demonstration_suggests' \
		'tests/stages/test_curves.py::test_fifty_steps_are_the_same_under_every_zero_stage[zero2-gan]' \
		'tests/stages/test_curves.py::test_fifty_steps_are_the_same_under_every_zero_stage[zero3-mse]' \
		tests/stages/test_paper.py tests/stages/test_shipped_training.py tests/test_packages.py tests/stages/test_rollback.py \
		tests/stages/test_elastic.py::test_two_processes_finish_what_one_began_also_with_offloading_or_recomputation \
		tests/pvvae/engine/test_gradients.py::test_processes_may_compute_in_another_order \
		'tests/pvvae/engine/test_sequence_parallel.py::test_an_sp_group_computes_what_one_transformer_does[2of2-causal]'

# Only this test needs the S3 client and its server, so they are installed into their own folder.
remote: .remote/.ready
	@PYTHONPATH=$(CURDIR)/.remote $(BIN)/pytest -m remote tests/pvvae/data/shards/test_remote.py

.remote/.ready: locks/requirements-remote.lock $(READY)
	@rm -rf .remote
	@$(BIN)/pip install -q --disable-pip-version-check --no-deps --target .remote -r locks/requirements-remote.lock
	@touch $@

# Starts a Slurm of two nodes on this machine, with and without simulated GPUs. Needs root, and
# installs slurm-wlm, munge, slurmdbd and mariadb-server.
slurm: $(READY)
	@$(BIN)/pytest -m slurm -rs

# CI runs the tutorial on one kind of site. Where Slurm cannot be started, it fails instead of being skipped.
slurm-core: $(READY)
	@$(BIN)/pytest -m slurm -rs --timeout 1800 'tests/gpu_cluster/test_tutorial.py::test_the_tutorial_works_as_it_is_written[whole]'
	@[ "$$(id -u)" = 0 ] && command -v slurmctld >/dev/null || { echo "make $@: needs root and Slurm" >&2; exit 1; }

# Two halves of about equal length. flash-attn 4 cannot share a process with version 2 and xformers.
ON_FAKE_GPU := env -u PYTHONDONTWRITEBYTECODE OMP_NUM_THREADS=1 $(BIN)/python -m tests.fake_gpu
fake-gpu: fake-gpu-setup
	@$(MAKE) --no-print-directory --output-sync -j $(WORKERS) fake-gpu-compiled fake-gpu-kernels

# CI checks the attention kernels, and a step of the paper's networks at size=base. It leaves out torch.compile.
fake-gpu-core: fake-gpu-setup
	@$(ON_FAKE_GPU) flash4 tests/fake_gpu/check_attention.py tests/fake_gpu/check_networks.py \
		-k 'check_attention or (takes_a_step and base) or (windows_and_cells and auto)'
	@$(ON_FAKE_GPU) flash2 tests/fake_gpu/check_attention.py

fake-gpu-compiled:
	@$(ON_FAKE_GPU) flash4 tests/fake_gpu/check_compiled.py
	@$(ON_FAKE_GPU) flash2 tests/fake_gpu/check_attention.py tests/fake_gpu/check_compiled.py

fake-gpu-kernels:
	@$(ON_FAKE_GPU) flash4 tests/fake_gpu/check_networks.py tests/fake_gpu/check_traffic.py tests/fake_gpu/check_attention.py

fake-gpu-setup: $(READY)
	@bash tests/fake_gpu/install.sh

# CI leaves out the pages of the lab's analyses.
browser-core:
	@$(MAKE) --no-print-directory browser PAGES="-k 'not page_of_an_analysis'"

# Installs Playwright and, as root, Chromium if they are missing. Training needs neither.
browser: $(READY)
	@command -v chromium google-chrome >/dev/null || apt-get install -y -qq chromium >/dev/null
	@$(BIN)/python -c "import playwright" 2>/dev/null || $(BIN)/pip install -q playwright==1.66.1
	@$(BIN)/pytest -m browser $(PAGES) tests/pvvae/report/test_in_browser.py

# The other tiers skip these tests where TeX Live is missing. Installing it needs root.
latex: $(READY)
	@kpsewhich adjustbox.sty >/dev/null 2>&1 || { apt-get -qq update && apt-get install -y -qq --no-install-recommends texlive-latex-extra; } >/dev/null
	@$(BIN)/pytest -k compile $$(grep -rl --include='test_*.py' pdflatex tests)

# Installs the wheel with pip and the newest packages, and runs the overfitting test outside the checkout.
PYTHONS ?= 3.14 3.15
environments: $(READY)
	@for version in $(PYTHONS); do bash tools/environments.sh $$version overfit || exit 1; done

# CI installs the wheel on the newest Python, and trains a few steps.
environments-core: $(READY)
	@bash tools/environments.sh $(lastword $(PYTHONS)) steps

# Kills a run fifty times. It takes long, and continues where it was stopped.
soak: $(READY)
	@$(BIN)/python -m tools.soak

# Feeds the commands broken input files for an hour.
fuzz: $(READY)
	@$(BIN)/python -m tools.fuzz

check: $(READY)
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports --no-cache

# The site generator has its own environment, since training does not need it.
docs: .venv-docs/.ready
	@.venv-docs/bin/zensical build --strict --clean

.venv-docs/.ready: locks/requirements-docs.lock
	@rm -rf .venv-docs && "$(or $(PYTHON),$$(bash tools/find_python.sh 3.14 3.15))" -m venv .venv-docs
	@.venv-docs/bin/pip install -q --disable-pip-version-check --only-binary :all: -r locks/requirements-docs.lock
	@touch $@

format: $(READY)
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .

setup: $(READY)

# The script returns at once if .venv has the right Python and packages. It writes the stamp last, so
# an interrupted setup starts again.
$(READY): always
	@PYTHON="$(PYTHON)" bash tools/setup.sh

# Removes caches and build products. Runs, data and reports are yours, so they stay.
clean:
	rm -rf build site .mypy_cache .ruff_cache .pytest_cache .import_linter_cache
	@echo 'Runs and data were kept. `pvvae status runs --unneeded` lists what your runs no longer need.'
