# SPDX-License-Identifier: Apache-2.0
"""Every changing command loses its first response while the leader is killed and a colleague acts. Needs root."""

import contextlib
import pathlib
import sys

import pytest
from enclosed import enclose
from images import BUSYBOX, entry, link, own_network, tar, tool
from lost_response_cases import STORIES
from lost_response_fixtures import FIXTURES
from lost_responses import running_site
from systemd_host import debian_root

# The default is 2. Only one agent on a host can own the network of stacks.
AGENTS = {"stack": 1, "compose": 1, "pull": 1, "backup": 1, "replicated": 0, "join-master": 0, "join-agent": 0}


def image_make(where: pathlib.Path) -> None:
    applets = [link(f"bin/{name}", "busybox") for name in ("sh", "sleep", "true")]
    (where / "layer.tar").write_bytes(tar(entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()), *applets))
    tool("umoci", "init", "--layout", where / "image")
    tool("umoci", "new", "--image", f"{where}/image:base")
    tool("umoci", "raw", "add-layer", "--image", f"{where}/image:base", where / "layer.tar")


@pytest.mark.parametrize("story", STORIES)
def test_each_change_is_applied_once(story, tmp_path):
    own_network()
    with running_site(tmp_path / "c", AGENTS.get(story, 2)) as site, contextlib.ExitStack() as cleanup:
        image_make(site.home)
        if story in FIXTURES:
            FIXTURES[story](site, cleanup)
        for step in STORIES[story]:
            site.step(step)
        assert site.hashes_agree()


if __name__ == "__main__":
    debian_root()  # The first call needs the network.
    enclose()
    sys.exit(pytest.main(["-p", "no:cacheprovider", *sys.argv]))
