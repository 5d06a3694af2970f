#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Finds durable writes and execs of the agent that stand outside CRASH_POINT, and so outside the crash matrix."""
import re
import sys

from source_rules import TOP, tracked

CALL = re.compile(r"(?<![\w>.])(p?writev?(?=\([^;]*,[^;]*,)|f(data)?sync|syncfs|rename(at2?)?|ftruncate|(posix_)?fallocate|"
                  r"f?exec[lv]\w*|path_exec(?=\((?!const))|posix_spawnp?|uv_spawn|syscall(?=\(SYS_exec))\(")
MARK = re.compile(r"CRASH_POINT\([^;,]*,\s*$")
# A write to a pipe or a socket keeps its result in `told`.
NOT_A_FILE = re.compile(r"\btold = |STDERR_FILENO")
NOT_DURABLE = {
    "common/embedded.c": "write",                           # a file in memory
    "history/segments.c": "pwrite fdatasync fsync ftruncate",  # samples, which are skipped if they are damaged
    "host/spawn.c": "write fallocate",                      # control groups, and a file in memory
    "host/tasks_scope.c": "write",                          # control groups
    "lifecycle/host_watch.c": "posix_spawn",                # tries whether a process can be made, and runs no program
    "lifecycle/restart_files.c": "fallocate",               # spare space, which nothing reads
    "host/companion.c": "posix_spawn",                      # a companion keeps nothing, and the next agent starts one
    "network/firewall/injector.c": "write",                 # a packet
    "network/role_marks.c": "pwrite",                       # a file in memory
    "network/wireguard/userspace.c": "write execve",        # wireguard-go keeps nothing, and the next agent starts one
    "prepare/layer_apply.c": "pwrite ftruncate",            # inside a directory that counts only once it is renamed
    "shim/output_trim.c": "pwrite ftruncate fallocate",     # the task's own output, which recovery does not read
    "shim/output_times.c": "pwrite ftruncate",              # likewise
    "shim/path_exec.c": "execv",                            # the whole search is one point, at its caller
    "stall/watch.c": "pwrite fdatasync",                    # the disk probe, which nothing reads
    "store/witness.c": "write",                             # a hint, which is ignored if it is old or damaged
    "volumes/copier/direct_io.c": "ftruncate",              # a file without a name
    "volumes/copier/file_data.c": "pwrite ftruncate",       # inside a directory that counts only once it is renamed
    "volumes/copier/mirror_file.c": "renameat ftruncate",   # likewise
}


def faults_of(name: str, text: str) -> list:
    code = re.sub(r"/\*.*?\*/", lambda comment: "\n" * comment[0].count("\n"), text, flags=re.S)
    faults, excused = [], NOT_DURABLE.get(name.removeprefix("src/agent/"), "").split()
    for call in CALL.finditer(code):
        number = code.count("\n", 0, call.start())
        if not (MARK.search(code[:call.start()]) or call[1] in excused or (call[1] == "write" and NOT_A_FILE.search(code.split("\n")[number]))):
            faults.append(f"{name}:{number + 1}: {call[1]} stands outside CRASH_POINT (src/agent/common/crash_point.h)")
    return faults


def main() -> int:
    faults = [fault for name in tracked(".c") if name.startswith("src/agent/") for fault in faults_of(name, (TOP / name).read_text())]
    print("\n".join(faults + [f"crash points: {len(faults)} faults"]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
