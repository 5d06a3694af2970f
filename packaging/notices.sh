# SPDX-License-Identifier: Apache-2.0
# packaging/notices.sh BUILD_DIR VERSION: prints the notices and licences of all that others wrote and the programs
# contain. The texts are those of the packages that the build has used.
set -euo pipefail

build=$1 version=$2
cached() { sed -n "s/^$1:[A-Z]*=//p" "$build/CMakeCache.txt"; }
heading() { printf '\n\n======== %s\n\n' "$1"; }

cat <<TEXT
Conclave $version is licensed under the Apache License, Version 2.0, which is in the file LICENSE.
Its programs contain the following works of others, unchanged. The libraries come from Debian, whose archive has their
source.

libraft is covered by the GNU Lesser General Public License, version 3, with an exception for static linking.
Its text is at the end.
TEXT

llhttp=libllhttp-dev
[ -z "$(cached LLHTTP_SOURCE_DIR)" ] || llhttp=node-llhttp

version_of() { dpkg-query --show --showformat='${Version}\n' "$1" | sort -u; }

libraft=$(cached RAFT_HEADER_DIR)/../share/doc/libraft-dev
if [ "$(cached CMAKE_TOOLCHAIN_FILE | sed 's,.*/,,')" = Arm64.cmake ]; then # Its libraries come without documents.
    libraft=/usr/share/doc/libraft-dev
    version_of() { # llhttp is compiled from the sources on the build machine.
        awk -v package="$1" '$1 == package { print $2; found = 1 } END { exit !found }' \
            "$build/../sysroot-arm64/packages.tsv" || dpkg-query --show --showformat='${Version}\n' "$1"
    }
fi

heading "libraft 0.15.0"
cat "$libraft/copyright"
for row in libuv:libuv1-dev LZ4:liblz4-dev xxHash:libxxhash-dev protobuf-c:libprotobuf-c-dev TRE:libtre-dev \
    libyaml:libyaml-dev Jansson:libjansson-dev libmd:libmd-dev "llhttp:$llhttp" musl:musl-dev; do
    package=${row#*:}
    heading "${row%:*}, from $package $(version_of "$package")"
    cat "/usr/share/doc/$package/copyright"
done

page=$(cached CONCLAVE_PAGE_WORK)
if [ -s "$build/page-files/main.js" ]; then # A build without a network has no page.
    for package in preact @preact/signals @preact/signals-core htm; do
        heading "$package, in the web page"
        cat "$page/node_modules/$package/LICENSE"
    done
    # Its package has no file with the licence. The code names the authors, and the terms are those of preact.
    heading "xterm.js, in the web page"
    grep -oE 'Copyright \(c\) .*' "$build/page-files/emulator.js"
    printf '%s\n\n' "Parts are from Visual Studio Code: Copyright (c) Microsoft Corporation (MIT License)"
    sed -n '/^Permission is hereby granted/,$p' "$page/node_modules/preact/LICENSE"
fi

for licence in LGPL-3 GPL-3; do # Version 3 of the LGPL is written as an addition to the GPL.
    heading "$licence"
    cat "/usr/share/common-licenses/$licence"
done
