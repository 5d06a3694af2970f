# SPDX-License-Identifier: Apache-2.0
"""What programs need of a host, read from their ELF files and from those of the programs that they carry.

needs.py depends FILE...    prints that as the field Depends of a Debian package
needs.py check FILE...      names all that Ubuntu 22.04 or RHEL 9 lacks, and then ends with 1
"""

import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

Version = tuple[int, ...]


@dataclass(frozen=True)
class Library:
    files: str  # a pattern for their names
    packages: tuple[str, ...]  # in Debian 12 and Ubuntu 22.04, then under its later name
    version: Version  # the older one of Ubuntu 22.04 and RHEL 9
    label: str = ""  # how the versions of its symbols begin, if they have versions on both


LIBRARIES = (
    Library(r"libc\.so\.6|libm\.so\.6|ld-linux-[\w-]+\.so\.\d", ("libc6",), (2, 34), "GLIBC_"),
    Library(r"lib(ssl|crypto)\.so\.3", ("libssl3", "libssl3t64"), (3, 0, 0), "OPENSSL_"),
    Library(r"libcurl\.so\.4", ("libcurl4", "libcurl4t64"), (7, 76, 1)),
    Library(r"libarchive\.so\.13", ("libarchive13", "libarchive13t64"), (3, 5, 3)),
)
LARGEST_ARM64_PAGE = 65536

# 64 bits, little-endian; an executable or a shared object; for amd64 or arm64.
HEADER = re.compile(rb"\x7fELF\x02\x01\x01.{9}[\x02\x03]\0[\x3e\xb7]\0\x01\0\0\0", re.S)


@dataclass(frozen=True)
class Program:
    name: str
    libraries: dict[str, list[str]]  # each file that it loads, and the versions of symbols that it wants from it
    symbols: list[str]  # the undefined ones, as NAME or NAME@VERSION
    search_paths: list[str]
    arm64_alignment: int | None


def output(*command: str) -> str:
    return subprocess.run(["env", "LC_ALL=C", *command], stdout=subprocess.PIPE, text=True, check=True).stdout


def program_read(name: str, image: bytes) -> Program:
    with tempfile.NamedTemporaryFile() as file:
        file.write(image)
        file.flush()
        text = output("readelf", "--wide", "-h", "--segments", "--dynamic", "--dyn-syms", "--version-info", file.name)
    libraries: dict[str, list[str]] = {one: [] for one in re.findall(r"\(NEEDED\).*\[(.+)\]", text)}
    for library, rows in re.findall(r"File: (\S+) .*\n((?:.* Name: .*\n)+)", text):
        libraries[library] = re.findall(r"Name: (\S+)", rows)
    alignment = min(int(one, 16) for one in re.findall(r"^ +LOAD .* (0x\w+)$", text, re.M))
    return Program(
        name,
        libraries,
        re.findall(r" UND (\S+)", text),
        re.findall(r"\(R(?:UN)?PATH\).*\[(.*)\]", text),
        alignment if re.search(r"Machine: +AArch64", text) else None,
    )


def programs_in(file: Path) -> list[Program]:
    """The file itself, and each program in its data."""
    image = file.read_bytes()
    starts = [found.start() for found in HEADER.finditer(image)]
    if starts[:1] != [0]:
        sys.exit(f"{file} is no program for amd64 or arm64")
    return [program_read(f"the program at byte {at} of {file}" if at else str(file), image[at:]) for at in starts]


def library_of(file: str) -> Library | None:
    return next((one for one in LIBRARIES if re.fullmatch(one.files, file)), None)


def numbers(text: str) -> Version:
    return tuple(map(int, re.findall(r"\d+", text)))


def dotted(version: Version) -> str:
    return ".".join(map(str, version))


def first_versions(library: Library) -> dict[str, Version]:
    """The version that brought each function of a library, as this machine's Debian package tells it."""
    files = [file for name in library.packages for file in Path("/var/lib/dpkg/info").glob(f"{name}:*.symbols")]
    if not files:
        sys.exit(f"the package {library.packages[0]} is not installed, and the check needs its list of symbols")
    rows = re.findall(r"^ (\w+)@\S+ ([\d.]+)", files[0].read_text(), re.M)
    return {name: numbers(version) for name, version in rows}


def faults_of(program: Program) -> list[str]:
    faults = [f"looks for libraries in {path}" for path in program.search_paths]
    if program.arm64_alignment is not None and program.arm64_alignment < LARGEST_ARM64_PAGE:
        faults.append("is not aligned for pages of 64 KB")
    for file, labels in program.libraries.items():
        library = library_of(file)
        if library is None:
            faults.append(f"loads {file}")
            continue
        for label in labels:
            known = library.label and re.fullmatch(library.label + r"[\d.]+", label)
            if not known or numbers(label) > library.version:
                names = [symbol.split("@")[0] for symbol in program.symbols if symbol.endswith(f"@{label}")]
                faults.append(f"needs {label} of {file}, for {', '.join(names) or 'the loader'}")
        if not library.label:
            since = first_versions(library)
            for name in (symbol.split("@")[0] for symbol in program.symbols):
                if since.get(name, ()) > library.version:
                    faults.append(f"calls {name}, which {file} has from version {dotted(since[name])} on")
    return [f"{program.name} {fault}" for fault in faults]


def depends(programs: list[Program]) -> str:
    """What was built on a newer system than Debian 12 needs that system's libraries, and this says so."""
    versions: dict[tuple[str, ...], Version] = {}
    for program in programs:
        for file, labels in program.libraries.items():
            if library := library_of(file):
                wanted = [numbers(label) for label in labels if library.label]
                versions[library.packages] = max(library.version, versions.get(library.packages, ()), *wanted)
            else:
                versions[(output("dpkg-query", "--search", f"*/{file}").split(":")[0],)] = (0,)
    return ", ".join(
        " | ".join(f"{name} (>= {dotted(version)})" for name in names) for names, version in sorted(versions.items())
    )


def main() -> int:
    if len(sys.argv) < 3 or sys.argv[1] not in ("depends", "check"):
        sys.exit(__doc__)
    programs = [program for file in sys.argv[2:] for program in programs_in(Path(file))]
    if sys.argv[1] == "depends":
        print(depends(programs))
        return 0
    faults = [fault for program in programs for fault in faults_of(program)]
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
