# SPDX-License-Identifier: Apache-2.0
# tools/dev/validate_sbom.sh FILE: checks a bill of materials against the official schema of CycloneDX 1.7. The schema
# comes with CycloneDX's Python library, which the first call installs under ~/.cache.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

version=11.14.0
venv=$cache/sbom-validator-$version-$(python3 -c 'import sys; print(sys.implementation.cache_tag)')

mkdir -p "$cache"
exec 9>"$venv.lock"
flock 9
if [ ! -e "$venv/installed" ]; then
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install --quiet --only-binary :all: "cyclonedx-python-lib[json-validation]==$version" >&2
    touch "$venv/installed"
fi
"$venv/bin/python" - "$1" <<'PYTHON'
import pathlib, sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

if error := JsonStrictValidator(SchemaVersion.V1_7).validate_str(pathlib.Path(sys.argv[1]).read_text()):
    sys.exit(f"{sys.argv[1]} is not valid CycloneDX: {error}")
PYTHON
