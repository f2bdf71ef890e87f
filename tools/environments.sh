#!/usr/bin/env bash
# Tests pvvae outside its locked environment: tools/environments.sh KIND VERSION [STEP ...]
#
#   newest   the packages that a plain `pip install` chooses today
#   oldest   the oldest ones that setup.py allows, and that have wheels for this Python
#   video    only the newest packages that read and write video, without torch
#
# The steps are install, test and overfit, and by default all that apply to the kind are run.
# The environment is kept in .environments. VIDEOS may name a folder for the overfitting test.
set -euo pipefail
videos=${VIDEOS:+videos=$(realpath "$VIDEOS")}
cd "$(dirname "$0")/.."
kind=$1 version=$2 root=$PWD
shift 2
home=$root/.environments/$kind-$version
export DS_ACCELERATOR=cpu OMP_NUM_THREADS=1 UV_HTTP_TIMEOUT=${UV_HTTP_TIMEOUT:-300}
unset VIDEOS PYTHONPATH PYTHONDONTWRITEBYTECODE

find_python() {
    local python own=$root/.environments/python-$version
    for python in "python$version" "${PYENV_ROOT:-$HOME/.pyenv}/versions/$version".*/bin/python "$own/bin/python"; do
        if "$python" -c 'import ensurepip' 2>/dev/null; then echo "$python" && return; fi
    done
    if ! command -v micromamba >/dev/null; then
        echo "pvvae: there is no python$version; install it, or install micromamba, which can fetch it" >&2
        exit 2
    fi
    micromamba create -q -y -p "$own" -c conda-forge "python=$version" >&2
    echo "$own/bin/python"
}

pip() { "$home/bin/python" -m pip install -q --disable-pip-version-check --no-compile "$@"; }

install_step() {
    local python
    python=$(find_python)
    "$python" -m venv --clear "$home"
    if [ "$kind" = video ]; then
        pip av einops numpy opencv-python-headless pillow pyyaml scipy tqdm pytest pytest-timeout
        return
    fi
    # Building in a copy keeps the leftovers of earlier builds out of the wheel.
    mkdir "$home/source"
    cp -r arch configs launchers pvvae stages README.md pyproject.toml setup.py "$home/source"
    if [ "$kind" = newest ]; then
        pip "$home/source[demo,features,onnx,peers,tables,trackio]"
    else
        .venv/bin/uv pip install -q --python "$home/bin/python" --resolution lowest-direct \
            --only-binary matplotlib,numpy,opencv-python-headless,pyyaml,safetensors,scipy "$home/source"
    fi
    pip pytest pytest-timeout
    pip --no-deps -r locks/requirements-weights.lock
    "$home/bin/python" -m pip list --disable-pip-version-check --format freeze >"$home/versions.txt"
}

test_step() {
    if [ "$kind" = video ]; then
        # The suite's conftest.py and the tests that are left out need the whole package.
        "$home/bin/python" -m pytest --confcutdir tests/pvvae tests/pvvae/data/video -k "not packing_or_inspecting" \
            --ignore tests/pvvae/data/video/test_conversion.py --ignore tests/pvvae/data/video/test_video.py
    else
        "$home/bin/python" -m pytest --tier quick --without-extras
    fi
}

overfit_step() {
    [ "$kind" != video ] || return 0
    local folder
    folder=$(mktemp -d)
    echo "The overfitting test runs in $folder, which is kept if it fails."
    (cd "$folder" && "$home/bin/pvvae" pipeline configs/vit/pipeline.yaml size=overfit ${videos:+"$videos"})
    rm -rf "$folder"
}

[ $# -gt 0 ] || set -- install test overfit
for step; do
    echo "== $kind packages on Python $version: $step"
    "${step}_step"
done
