# SPDX-License-Identifier: Apache-2.0
"""Every changing command loses its first response while the leader is killed and a colleague acts. Needs root."""

import pathlib

import pytest
from images import BUSYBOX, entry, link, own_network, tar, tool
from lost_response_cases import STORIES
from lost_responses import running_site


def image_make(where: pathlib.Path) -> None:
    applets = [link(f"bin/{name}", "busybox") for name in ("sh", "sleep", "true")]
    (where / "layer.tar").write_bytes(tar(entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()), *applets))
    tool("umoci", "init", "--layout", where / "image")
    tool("umoci", "new", "--image", f"{where}/image:base")
    tool("umoci", "raw", "add-layer", "--image", f"{where}/image:base", where / "layer.tar")


@pytest.mark.parametrize("story", STORIES)
def test_each_change_is_applied_once(story, tmp_path):
    own_network()
    agents = 1 if story in ("stack", "compose") else 2  # Only one agent on a host can own the network of stacks.
    with running_site(tmp_path / "c", agents) as site:
        image_make(site.home)
        for step in STORIES[story]:
            site.step(step)
        assert site.hashes_agree()
