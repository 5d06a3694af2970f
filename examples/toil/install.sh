# SPDX-License-Identifier: Apache-2.0
# install.sh DIR: makes a virtual environment with Toil and its Mesos client, pymesos.
set -euo pipefail
venv=$1
python3 -m venv "$venv"
"$venv/bin/pip" install -q --no-deps --use-pep517 -r "$(dirname "$0")/requirements.txt"

# The C extension of http-parser does not compile on Python 3.11. pymesos falls back on the Python files.
"$venv/bin/pip" download -q --no-deps -d "$venv" http-parser==0.9.0
tar -xzf "$venv"/http-parser-*.tar.gz -C "$venv"/lib/python*/site-packages --strip-components=1 \
    --wildcards '*/http_parser/*.py'
