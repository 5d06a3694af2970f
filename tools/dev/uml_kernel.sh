# SPDX-License-Identifier: Apache-2.0
# tools/dev/uml_kernel.sh SUITE: prints a directory with the User-Mode Linux kernel of a Debian suite, as the program
# `linux` and the directory `modules`. The kernel uses its suite's C library, so it runs on any distribution.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

kernel=$cache/uml-$1

mkdir -p "$cache"
exec 9>"$kernel.lock"
flock 9
if [ ! -d "$kernel" ]; then
    part=$(mktemp -d "$kernel.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    debian_suite_unpack "$1" "$part" user-mode-linux libc6 patchelf
    cd "$part/root"
    libraries=$(dirname "$(find . -name libc.so.6)")
    loader=$libraries/ld-linux-x86-64.so.2
    # The kernel executes itself again at startup, so the path of its loader must be in the file.
    "$loader" --library-path "$libraries" usr/bin/patchelf --set-interpreter "$kernel/$loader" \
        --set-rpath "$kernel/$libraries" usr/bin/linux.uml
    mv usr/bin/linux.uml linux
    mv usr/lib/uml/modules modules
    mv "$part/root" "$kernel"
fi
printf '%s\n' "$kernel"
