# SPDX-License-Identifier: Apache-2.0
"""Every program that is shipped asks for no more than Ubuntu 22.04 and RHEL 9 have. Neither of them is run."""

import pathlib
import re
import subprocess
import sys

import pytest
from run_cli import BINARY, TOP

sys.path.append(str(TOP / "packaging"))
from needs import depends, faults_of, programs_in

PROGRAM = pathlib.Path(BINARY).resolve()
# libcurl numbers these in the order of their coming, and ignores one that it does not know.
LAST_OF_CURL_7_76 = {"CURLOPT": "CURLOPT_DOH_SSL_VERIFYSTATUS", "CURLINFO": "CURLINFO_REFERER"}


def faults(file: pathlib.Path) -> list:
    return [fault for program in programs_in(file) for fault in faults_of(program)]


def compiled(file: pathlib.Path, source: str, *flags: str) -> pathlib.Path:
    subprocess.run(["cc", "-w", "-x", "c", "-", "-o", file, *flags], input=source, text=True, check=True)
    return file


def calling(function: str) -> str:
    return f"int {function}(); int main(void) {{ return {function}(); }}"


def test_the_program_and_those_that_it_carries() -> None:
    assert faults(PROGRAM) == []
    assert len(programs_in(PROGRAM)) == 6, "conclave, shim, preparer, fetcher, copier and replicator"


def test_the_library_for_java() -> None:
    assert faults(PROGRAM.parent / "libmesos.so") == []


def test_the_debian_package_asks_for_the_same() -> None:
    assert re.findall(r"(?:^|, )(\S+) \(>= (\S+)\)", depends(programs_in(PROGRAM))) == [
        ("libarchive13", "3.5.3"),
        ("libc6", "2.34"),
        ("libcurl4", "7.76.1"),
        ("libssl3", "3.0.0"),
    ]


def test_no_option_is_newer_than_curl_7_76() -> None:
    header = subprocess.run(
        ["cc", "-E", "-"], input="#include <curl/curl.h>", capture_output=True, text=True, check=True
    ).stdout
    rows = re.findall(r"\b(CURL(?:OPT|INFO)_\w+)[^=;{}]*?=\s*\w+\s*\+\s*(\d+)", header)
    numbers = {name: int(number) for name, number in rows}
    sources = "".join(file.read_text() for file in (TOP / "src").rglob("*.c"))
    used = set(re.findall(r"\bCURL(?:OPT|INFO)_\w+", sources))
    assert "CURLOPT_URL" in used
    assert [name for name in used if numbers[name] > numbers[LAST_OF_CURL_7_76[name.split("_")[0]]]] == []


@pytest.mark.parametrize(
    "function, flags, fault",
    [
        ("fsopen", [], "needs GLIBC_2.36 of libc.so.6, for fsopen"),
        ("uv_version", ["-luv"], "loads libuv.so.1"),
        ("curl_easy_init", ["-lcurl"], "needs CURL_OPENSSL_4 of libcurl.so.4"),
        ("curl_easy_header", ["-lcurl"], "calls curl_easy_header"),
        ("getpid", ["-Wl,-rpath,/opt"], "looks for libraries in /opt"),
    ],
)
def test_a_planted_need_is_named(tmp_path: pathlib.Path, function: str, flags: list, fault: str) -> None:
    assert fault in "\n".join(faults(compiled(tmp_path / "planted", calling(function), *flags)))


def test_a_need_of_a_carried_program_is_named(tmp_path: pathlib.Path) -> None:
    inner = compiled(tmp_path / "inner", calling("fsopen"))
    source = f'__asm__(".pushsection .rodata; .incbin \\"{inner}\\"; .popsection"); int main(void) {{}}'
    (fault,) = faults(compiled(tmp_path / "outer", source))
    assert fault.startswith("the program at byte") and "fsopen" in fault
