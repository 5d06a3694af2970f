# SPDX-License-Identifier: Apache-2.0
"""check_wrappers.py BUILD_DIR: every file function that the agent's objects call has a wrapper in the linked program.

The C library's headers rename calls, depending on the compiler options: open can become open64 or __open64_2. The
linker wraps only exact names, so this check reads symbols instead of source text."""
import re
import subprocess
import sys
from pathlib import Path

from source_rules import product_objects

FILE_FUNCTION = re.compile(
    r"[fl]?(access|chdir|chmod|chown|creat|(data)?sync(fs)?|link|lock|mkdir|mkfifo|mknod|open|readlink|remove|rename|"
    r"rmdir|scandir|stat(v?fs|x)?|symlink|truncate|unlink|utimen?s)(at2?)?|[a-z]+xattr|(posix_)?fallocate|"
    r"p?(read|write)(v2?)?|fread|getline|getdelim|(fd)?opendir|mk[dos]+temp|copy_file_range|sendfile|splice|u?mount2?")
AGENT_DIRECTORIES = ("src/agent/", "src/base/", "src/net/")
OTHER_PROCESSES = {"shim", "prepare", "worker", "copier"}


def symbols(option: str, files: list[Path]) -> list[tuple[str, str]]:
    """Returns pairs of file and symbol."""
    output = subprocess.check_output(["nm", "--format=posix", "--print-file-name", option, *files], text=True)
    return re.findall(r"^(.*): (\w+)", output, re.M)


def source_name(symbol: str) -> str:
    return re.sub(r"^__|64|_chk$|_2$", "", symbol)


def unwrapped_calls(program: Path, objects: list[Path]) -> list[tuple[str, str]]:
    defined = (symbol for _, symbol in symbols("--defined-only", [program]))
    wrapped = {symbol.removeprefix("__wrap_") for symbol in defined if symbol.startswith("__wrap_")}
    return [(file, symbol) for file, symbol in symbols("--undefined-only", objects) if symbol not in wrapped
            and (source_name(symbol) in wrapped or FILE_FUNCTION.fullmatch(source_name(symbol)))]


def runs_in_agent(built: Path) -> bool:
    return str(built).startswith(AGENT_DIRECTORIES) and OTHER_PROCESSES.isdisjoint(built.parts)


def main() -> int:
    build = Path(sys.argv[1]).resolve()
    sources = {built: source for source, built in product_objects(build) if runs_in_agent(built.relative_to(build))}
    calls = unwrapped_calls(build / "conclave", list(sources))
    for file, symbol in calls:
        print(f"{sources[Path(file)]}: {symbol} can block the agent: add a wrapper to src/agent/stall/file_calls.c")
    print(f"wrappers: {len(sources)} objects, {len(calls)} faults")
    return 1 if calls else 0


if __name__ == "__main__":
    sys.exit(main())
