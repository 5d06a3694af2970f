# SPDX-License-Identifier: Apache-2.0
"""The agent's wrappers intercept file calls under any compiler options, and lint reports a call that they miss."""
import re
import subprocess
import sys
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[2]
sys.path.append(str(TOP / "tools"))
from check_wrappers import unwrapped_calls

WRAPPERS = (TOP / "src/agent/stall/file_calls.c").read_text()
WRAPPED = re.compile(r"^WRAP\w*\((\w+)", re.M)
LARGE_FILES = "-D_FILE_OFFSET_BITS=64"
HEADERS = "ftw glob grp poll pwd spawn stdlib sys/file sys/mount sys/statfs sys/statvfs sys/wait sys/xattr unistd"
CALLER = """
#include <sys/stat.h>
#include "agent/stall/link_loop.h"
_Thread_local enum link_loop_role link_loop_role;
void link_loop_release(const char *call) { puts(call); }
void link_loop_acquire(void) {}
bool link_loop_defer_log(const void *line, size_t len) { return false; }
void spawn_shim(void) {}
void *every_function[] = {FUNCTIONS};
int main(int argc, char **argv) {
    uv_loop_t *loop = uv_default_loop();
    link_loop_role = LOOP_ROLE_WORK;
    uv_tcp_init(loop, &(uv_tcp_t){0}); /* It changes the loop, so it must not release the lock. */
    char byte[1];
    int fd = open(argv[0], argc - 1);
    return fstat(fd, &(struct stat){0}) || pread(fd, byte, argc, 0) != 1 || poll((struct pollfd[1]){0}, argc, 0) < 0;
}
"""


def build(where: Path, wrappers: str, *options: str) -> list[str]:
    """Links the caller with the wrappers and libuv, as CMake does. Returns the calls that lint reports."""
    functions = ", ".join(name for name in WRAPPED.findall(WRAPPERS) if not re.search("^__|64", name))
    includes = "".join(f"#include <{name}.h>\n" for name in HEADERS.split())
    (where / "caller.c").write_text(includes + CALLER.replace("FUNCTIONS", functions))
    (where / "wrappers.c").write_text(wrappers)
    libuv = re.findall(r"/usr/\S+/libuv(?:_a)?\.(?:a|so)\b", (TOP / "build/dev/build.ninja").read_text())[0]
    compiler = ["gcc", "-D_GNU_SOURCE", f"-I{TOP}/src", *options]
    subprocess.run([*compiler, "-c", "caller.c"], cwd=where, check=True)
    wraps = [f"-Wl,--wrap={name}" for name in WRAPPED.findall(wrappers)]
    subprocess.run([*compiler, "-O0", "wrappers.c", "caller.o", libuv, *wraps], cwd=where, check=True)
    return [symbol for _, symbol in unwrapped_calls(where / "a.out", [where / "caller.o"])]


@pytest.mark.parametrize("offsets", ["-U_FILE_OFFSET_BITS", LARGE_FILES])
@pytest.mark.parametrize("optimization", ["-O0", "-O2 -D_FORTIFY_SOURCE=2"])
def test_each_file_call_releases_the_link_loop(tmp_path, offsets, optimization):
    assert build(tmp_path, WRAPPERS, offsets, *optimization.split()) == []
    released = subprocess.check_output(tmp_path / "a.out", text=True)
    assert re.findall(r"^_*([a-z]+)", released, re.M) == ["open", "fstat", "pread", "poll"]


def test_lint_reports_a_renamed_call_and_a_function_without_any_wrapper(tmp_path):
    incomplete = WRAPPERS.replace("WRAP(readdir64)", "").replace("WRAP(fsync)", "")
    assert build(tmp_path, incomplete, LARGE_FILES) == ["fsync", "readdir64"]
