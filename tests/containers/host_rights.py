#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a container needs the rights `host` and `run as root` for."""
from rig import WHERE, Tasks, docker, main, plain, volume
from claims import equal
from framework import Framework
from images import Registry, link, tar
from secured import SecuredCluster

NOBODY = {"value": "id -u; cat /v/file", "user": "nobody"}


class HostRights:
    def __init__(self, cluster):
        self.cluster, self.tasks, self.registry = cluster, None, Registry(WHERE / "registry")
        self.image = self.registry.push("box")
        for name in "open", "open-not":
            (WHERE / name).mkdir()
            (WHERE / name / "file").write_text(name)
        (WHERE / "open/out").symlink_to(WHERE / "open-not")
        self.secrets = {"ada": cluster.user("ada", "run ada as nobody"), "bob": cluster.user("bob", "run bob as root,nobody"),
                        "eve": cluster.user("eve", "run eve as root,nobody", "host")}

    def _as(self, name: str) -> Tasks:
        if self.tasks:
            self.tasks.framework.must("TEARDOWN")
        self.tasks = Tasks(self.cluster, Framework(self.cluster.at(self.cluster.leading(), self.secrets[name]), role=name, user="nobody"))
        return self.tasks

    def an_image_counts_as_root_unless_a_user_of_the_host_is_named(self):
        ada = self._as("ada")
        setuid = plain(linux_info={"effective_capabilities": {"capabilities": ["SETUID"]}})
        for command, container in ("true", docker(self.image)), (NOBODY, docker(self.image, "user=nobody")), (NOBODY, setuid):
            ada.fails("as root", command, container, state="TASK_ERROR")
        equal(ada.output(NOBODY, docker(self.image, f"volume={WHERE}/open:/v")), "65534 open")

    def power_over_the_host_needs_its_right(self):
        bob = self._as("bob")
        for container in (docker(self.image, privileged=True), plain(linux_info={"bounding_capabilities": {"capabilities": ["SYS_ADMIN"]}}),
                          *(docker(self.image, one) for one in ("cap-add=SYS_PTRACE", "device=/dev/zero", "security-opt=seccomp=unconfined"))):
            bob.fails("right 'host'", "true", container, state="TASK_ERROR")
        for container in docker(f"oci:{self.registry.layout}:box"), *(docker(self.image, f"volume={WHERE}/{path}:/v") for path in ("open-not", "open/out", "")):
            bob.fails("right 'host'", "true", container)
        (WHERE / "open/link.tar").write_bytes(tar(link("l", "/")))
        bob.fails("symbolic link", {"value": "true", "uris": [{"value": f"{WHERE}/open/link.tar"}]}, docker(self.image, volumes=[volume("l/etc", "/v")]))
        equal(self._as("eve").output(NOBODY, docker(self.image, f"volume={WHERE}/open-not:/v", "cap-add=SYS_PTRACE")), "65534 open-not")

    def roles_do_not_share_named_volumes(self):
        equal([self._as(name).output(f"touch /v/{name}; ls /v", docker(self.image, "volume=db:/v")) for name in ("bob", "eve")], ["bob", "eve"])


if __name__ == "__main__":
    main(HostRights, "--host-paths", f"{WHERE}/open", kind=SecuredCluster)
