# SPDX-License-Identifier: Apache-2.0
"""usage: sbom.py BUILD_DIR DEB [PACKAGE...]

Prints the CycloneDX bill of materials of the packages that were made from BUILD_DIR, on Debian 12.

The linker's maps and the compiler's dependency lists determine the libraries that the programs contain. The ELF files
in DEB determine those that a host must provide. A library that this file does not describe is an error."""

import base64
import hashlib
import json
import re
import subprocess
import sys
import tempfile
import urllib.parse
import uuid
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import needs

Component = dict[str, object]
TOP = Path(__file__).resolve().parents[1]


@dataclass(frozen=True)
class Library:
    name: str
    files: str  # a pattern for the end of the paths that the build reads
    license: str
    package: str = ""  # Debian's binary package; empty for the compiler's own runtime
    source: str = ""  # Debian's source package, by which advisories are filed


# The first match counts, because musl and glibc have files of the same name.
LIBRARIES = (
    Library("musl", r"-linux-musl/[^/]+\.[ao]", "MIT", "musl-dev", "musl"),
    Library("glibc", r"/(libc_nonshared\.a|S?crt[1in]\.o)", "LGPL-2.1-or-later", "libc6-dev", "glibc"),
    Library("libgcc", r"/(libgcc\.a|crt(begin|end)S?\.o)", "GPL-3.0-or-later WITH GCC-exception-3.1"),
    Library("libraft", r"/libraft\.a", "LGPL-3.0-only WITH LGPL-3.0-linking-exception", "libraft-dev", "raft"),
    Library("libuv", r"/libuv(_a)?\.a", "MIT AND BSD-2-Clause AND ISC", "libuv1-dev", "libuv1"),
    Library("lz4", r"/liblz4\.a", "BSD-2-Clause", "liblz4-dev", "lz4"),
    Library("xxhash", r"/(libxxhash\.a|xxhash\.h)", "BSD-2-Clause", "libxxhash-dev", "xxhash"),
    Library("protobuf-c", r"/libprotobuf-c\.a", "BSD-2-Clause", "libprotobuf-c-dev", "protobuf-c"),
    Library("tre", r"/libtre\.a", "BSD-2-Clause", "libtre-dev", "tre"),
    Library("libyaml", r"/libyaml\.a", "MIT", "libyaml-dev", "libyaml"),
    Library("jansson", r"/libjansson\.a", "MIT", "libjansson-dev", "jansson"),
    Library("libmd", r"/libmd\.a", "BSD-3-Clause", "libmd-dev", "libmd"),
    Library("llhttp", r"/llhttp/\w+\.c", "MIT", "node-llhttp", "node-undici"),
)
LINKED = re.compile(r"^(/.+\.a)\(|^LOAD (/.+/S?crt\w+\.o)$", re.M)  # an archive that supplied a member, or startup code
COMPILED = re.compile(r"^    (/.+\.c|/.+/xxhash\.h)$", re.M)  # xxHash is inlined from its header.


def cached(build: Path, name: str) -> str:
    return str(re.findall(rf"^{name}:\w+=(.*)", (build / "CMakeCache.txt").read_text(), re.M)[0])


def foreign_files(maps: list[str], dependencies: str, top: Path) -> set[Path]:
    """The files from outside the checkout whose code is in the programs."""
    names = {archive or start for text in maps for archive, start in LINKED.findall(text)}
    paths = {Path(name).resolve() for name in names.union(COMPILED.findall(dependencies))}
    return {path for path in paths if not path.is_relative_to(top)}


def library_of(file: Path) -> Library:
    for library in LIBRARIES:
        if re.search(f"(?:{library.files})$", str(file)):
            return library
    sys.exit(f"the programs contain code from {file}: add it to packaging/sbom.py and packaging/notices.sh")


def debian_version(library: Library, file: Path, sysroot: Path, architecture: str) -> tuple[str, str]:
    """The version and the architecture of the package that supplied the file."""
    if file.is_relative_to(sysroot):
        versions = dict(line.split("\t") for line in (sysroot / "packages.tsv").read_text().splitlines())
        return versions[library.package], architecture
    owner = subprocess.run(["dpkg-query", "--search", file], stdout=subprocess.PIPE, text=True, check=False).stdout
    if owner.partition(":")[0] != library.package:
        sys.exit(f"{file} does not belong to Debian's package {library.package}, so its version is unknown")
    fields = needs.output("dpkg-query", "--show", "--showformat=${Version} ${Architecture}", owner.partition(": ")[0])
    version, own_architecture = fields.split()
    return version, own_architecture


def library_component(name: str, version: str, purl: str, expression: str) -> Component:
    return {"type": "library", "bom-ref": name, "name": name, "version": version, "purl": purl,
            "licenses": [{"expression": expression}]}


def compiler_version(build: Path) -> str:
    first = json.loads((build / "compile_commands.json").read_text())[0]
    compiler = next(word for word in first["command"].split() if not word.endswith("ccache"))
    return needs.output(compiler, "-dumpfullversion").strip()


def contained_libraries(build: Path, architecture: str) -> list[Component]:
    maps = [file.read_text() for file in (*build.glob("*.map"), *build.glob("src/**/*.map"))]
    if not (build / "conclave.map").exists():
        sys.exit(f"{build} has no linker maps: build it with the preset release or arm64")
    dependencies = needs.output(cached(build, "CMAKE_MAKE_PROGRAM"), "-C", str(build), "-t", "deps")
    components = {}
    for file in sorted(foreign_files(maps, dependencies, TOP)):
        library = library_of(file)
        if library.package:
            version, built_for = debian_version(library, file, (build / "../sysroot-arm64").resolve(), architecture)
            purl = (f"pkg:deb/debian/{library.package}@{urllib.parse.quote(version, safe=':~')}"
                    f"?arch={built_for}&distro=debian-12&upstream={library.source}")
        else:
            version = compiler_version(build)
            purl = f"pkg:generic/gcc@{version}"
        components[library.name] = library_component(library.name, version, purl, library.license)
    return [components[name] for name in sorted(components)]


def page_libraries(build: Path) -> list[Component]:
    if not (build / "page-files/main.js").stat().st_size:
        sys.exit(f"{build}/conclave has no web page, because its packages could not be downloaded")
    components = []
    for path, locked in json.loads((TOP / "web/package-lock.json").read_text())["packages"].items():
        name = path.rpartition("node_modules/")[2]
        if name and name != "esbuild" and not name.startswith("@esbuild/"):  # The bundler is not shipped.
            purl = f"pkg:npm/{urllib.parse.quote(name)}@{locked['version']}"
            digest = base64.b64decode(locked["integrity"].removeprefix("sha512-")).hex()
            components.append(library_component(name, locked["version"], purl, locked["license"])
                              | {"hashes": [{"alg": "SHA-512", "content": digest}]})
    return components


def host_libraries(programs: list[Path]) -> list[Component]:
    names = {name for file in programs for program in needs.programs_in(file) for name in program.libraries}
    return [{"type": "library", "bom-ref": name, "name": name, "isExternal": True,
             "description": "A shared library that the host provides"} for name in sorted(names)]


def file_component(name: str, file: Path) -> Component:
    return {"type": "file", "bom-ref": name, "name": name,
            "hashes": [{"alg": "SHA-256", "content": hashlib.sha256(file.read_bytes()).hexdigest()}]}


def tools(build: Path) -> list[Component]:
    """The tools whose versions affect the bytes of the packages."""
    versions = {"gcc": compiler_version(build)}
    for tool in "cmake", "javac", "dpkg-deb", "rpmbuild":
        versions[tool] = re.findall(r"\d+(?:\.\d+)*", needs.output(tool, "--version"))[0]
    return [{"type": "application", "name": name, "version": version} for name, version in versions.items()]


def bill_of_materials(build: Path, packages: list[Path], root: Path) -> dict[str, object]:
    """`root` is the unpacked first package."""
    version, architecture = (needs.output("dpkg-deb", "--field", str(packages[0]), field).strip()
                             for field in ("Version", "Architecture"))
    programs = [root / "usr/bin/conclave", root / "usr/lib/conclave/libmesos.so"]
    shipped = [*programs, root / "usr/share/conclave/conclave-spark.jar"]
    libraries = [*contained_libraries(build, architecture), *page_libraries(build), *host_libraries(programs)]
    files = [*(file_component(file.name, file) for file in packages),
             *(file_component(f"/{file.relative_to(root)}", file) for file in shipped)]
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.7",
        "serialNumber": uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(files)).urn,
        "version": 1,
        "metadata": {
            "timestamp": datetime.fromtimestamp(programs[0].stat().st_mtime, UTC).isoformat(),  # that of the commit
            "tools": {"components": tools(build)},
            "component": {"type": "application", "bom-ref": "conclave", "name": "conclave", "version": version,
                          "licenses": [{"expression": "Apache-2.0"}],
                          "properties": [{"name": "conclave:architecture", "value": architecture}]},
        },
        "components": [*libraries, *files],
        "dependencies": [{"ref": "conclave", "dependsOn": [library["bom-ref"] for library in libraries]}],
    }


def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    build, *packages = map(Path, sys.argv[1:])
    with tempfile.TemporaryDirectory() as root:
        subprocess.run(["dpkg-deb", "--extract", packages[0], root], check=True)
        print(json.dumps(bill_of_materials(build, packages, Path(root)), indent=1))
    return 0


if __name__ == "__main__":
    sys.exit(main())
