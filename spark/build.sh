# SPDX-License-Identifier: Apache-2.0
# spark/build.sh jar FILE: builds the cluster manager for Spark 4. The same JDK always produces the same bytes.
# spark/build.sh test: builds it, and runs its unit tests.
# spark/build.sh fetch: only downloads the libraries, so that the other two need no network.
# They need Maven and JDK 17 or later, and treat javac's warnings as errors.
set -euo pipefail
export LC_ALL=C
umask 022

here=$(cd -P "$(dirname "${BASH_SOURCE[0]}")" && pwd)
libraries=${XDG_CACHE_HOME:-$HOME/.cache}/conclave/spark-libraries
short_run=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

verify_libraries() { (cd "$libraries" && sha256sum --quiet --check "$here/dependencies.sha256"); }

fetch_libraries() (
    mkdir -p "$libraries"
    exec 9<"$libraries"
    flock 9
    export MAVEN_OPTS="${short_run[*]} ${MAVEN_OPTS:-}"
    ! verify_libraries &>/dev/null || return 0
    for pause in 0 3 9; do # Registries sometimes fail for a moment.
        sleep "$pause"
        rm -f "$libraries"/*.jar
        mvn -B -q -f "$here/pom.xml" -DoutputDirectory="$libraries" && break
    done
    verify_libraries
)

# compile SET: compiles src/SET into $work/SET. Only verified jars are on the class path.
compile() {
    local sources
    mapfile -t sources < <(find "$here/src/$1/java" -name '*.java' | sort)
    # The category "classfile" reports annotations in Spark's jars, whose definitions are not needed here.
    javac "${short_run[@]/#/-J}" --release 17 -encoding UTF-8 -g -proc:none -Xlint:all,-classfile -Werror \
        -Xdoclint:all,-missing -cp "$classpath" -d "$work/$1" "${sources[@]}"
}

build() {
    fetch_libraries
    mkdir "$work/main"
    classpath=$work/main
    while read -r _ name; do classpath+=:$libraries/$name; done <"$here/dependencies.sha256"
    compile main
    cp -r "$here/src/main/resources/." "$work/main"
    cp "$here/../LICENSE" "$work/main/META-INF"
}

case ${1:-}:$# in
fetch:1) fetch_libraries ;;
jar:2)
    build
    mapfile -t files < <(find "$work/main" -type f -printf '%P\n' | sort)
    (cd "$work/main" &&
        jar "${short_run[@]/#/-J}" --create --no-manifest --date 2000-01-01T00:00:00Z --file ../jar "${files[@]}")
    install -D -m 644 "$work/jar" "$2"
    ;;
test:1)
    build
    compile test
    java "${short_run[@]}" -cp "$work/test:$classpath" org.junit.platform.console.ConsoleLauncher execute \
        --scan-class-path "$work/test" --fail-if-no-tests --disable-banner --disable-ansi-colors
    ;;
*) echo "usage: spark/build.sh jar FILE | test | fetch" >&2 && exit 64 ;;
esac
