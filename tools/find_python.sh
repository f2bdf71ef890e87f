#!/usr/bin/env bash
# Prints the path of a Python of the first of these versions that this machine has, or fails:
#   tools/find_python.sh 3.14 3.15
# It asks PATH, pyenv and uv, in that order.
set -uo pipefail
cd / # in the checkout, pyenv's programs obey .python-version, and fail if they lack that version
# torchvision refuses 3.14.1, and most libraries have no build for a Python without the GIL.
probe='
import os, sys
fits = "%d.%d" % sys.version_info[:2] == sys.argv[1] and sys.version_info[:3] != (3, 14, 1)
sys.exit(print(os.path.realpath(sys.executable)) if fits and "t" not in sys.abiflags else 1)'
for version; do
    for python in "python$version" python3 "${PYENV_ROOT:-${HOME-}/.pyenv}/versions/$version"*/bin/python; do
        "$python" -c "$probe" "$version" && exit
    done
    python=$(uv python find --system "$version") && "$python" -c "$probe" "$version" && exit
done 2>/dev/null
exit 1
