# SPDX-License-Identifier: Apache-2.0
"""A host's configuration and certificates, as editors save them. The files of stacks are in test_stacks.py."""

import pytest
from certificates import Certificates
from run_cli import BINARY, run_cli


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be"])
def test_the_configuration_and_its_certificates_may_have_crlf_and_another_encoding(tmp_path, encoding):
    flags = Certificates(BINARY, tmp_path / "tls", "0" * 31 + "1").agent()
    lines = [f"{flag[2:]} = {path}" for flag, path in zip(flags[::2], flags[1::2], strict=True)]
    config = tmp_path / "conclave.conf"
    lines += ["masters = 127.0.0.1", f"work-dir = {tmp_path}/work", "dns = True"]
    config.write_text("\n".join(["[agent]", *lines, ""]))
    for path in config, *(tmp_path / "tls").glob("*.*"):
        path.write_text(path.read_text(), encoding=encoding, newline="\r\n")
    assert "[agent] is valid" in run_cli("config", "check", config).stdout
