# SPDX-License-Identifier: Apache-2.0
# released_package.sh COMMIT FILE: the Debian package of a release, packed by that release's own scripts. The program
# is the one that tools/dev/release.sh keeps, so nothing is compiled twice. libmesos.so is left out.
set -euo pipefail

commit=$1 file=$2
program=$(bash tools/dev/release.sh "$commit")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive "$commit" | tar -x -C "$work"
cmake -S "$work" -B "$work/build/out" -G Ninja -DCONCLAVE_TESTS=OFF -DJNI_INCLUDE_DIR=OFF >/dev/null
cp "$program" "$work/build/out/conclave"
bash "$work/packaging/build.sh" "$work/build/out" "$file"
