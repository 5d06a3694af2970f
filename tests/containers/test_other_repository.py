# SPDX-License-Identifier: Apache-2.0
"""Two repositories keep their Compose file in a folder named docker, so both name the same stack."""

import contextlib
import os
import pathlib
import pty
import subprocess

import pytest
from apart import enter, needs_root
from images import tool
from rig import PATIENCE, WHERE
from test_stacks import ALONE, ComposeTestbed

pytestmark = needs_root

WARNING = "was last deployed from the git repository"
CHANGES = """compose down, compose down -v, compose -p docker down, compose stop, compose kill, compose start,
    compose restart, compose rm -s, compose up -d, compose create, compose scale web=2, compose pull, compose build,
    compose run --no-deps web true, compose exec web true, compose wait --down-project web, up, down, down web,
    down -p docker, down --purge, stop, stop web, restart, scale web 2, rollback web, update web -e A=1, job run web,
    stack rollback, stack run web true, exec web true"""


def checkout(site, name: str, remote: str = "", folder: str = "docker") -> pathlib.Path:
    directory = WHERE / name / folder
    directory.mkdir(parents=True)
    with contextlib.chdir(directory):
        site.write({"web": {**ALONE, "sh": ""}})
    if remote:
        tool("git", "init", "-q", directory.parent)
        tool("git", "-C", directory, "remote", "add", "origin", remote)
    return directory


def typed(site, directory: pathlib.Path, line: str, answer: bytes = b"n\n") -> tuple[int, str]:
    """Runs the command on a terminal."""
    outer, inner = pty.openpty()
    with open(outer, "r+b", 0) as terminal, open(inner, "r+b", 0) as console:
        terminal.write(answer)
        done = subprocess.run([site.program, *line.split()], stdin=console, stderr=console, cwd=directory,
                              env=os.environ | site.environment(), timeout=PATIENCE, check=False)
        console.write(b"\0")
        said = b""
        while not said.endswith(b"\0"):
            said += terminal.read(4096)
    return done.returncode, said.decode()


@pytest.fixture(scope="module")
def site():
    enter("other_repository")
    with ComposeTestbed(agents=1) as made:
        made.shop = checkout(made, "shop", "https://ci:hunter2@git.example/team/shop.git")
        made.blog = checkout(made, "blog", "https://ci:hunter2@git.example/team/blog.git")
        made.text("compose", "-f", made.shop / "compose.yaml", "up", "--wait")
        yield made


@pytest.mark.parametrize("line", [line.strip() for line in CHANGES.split(",")])
def test_a_change_from_the_other_repository_can_be_declined(site, line):
    before = site.view("docker-web")["services"][0]["revision"]
    status, said = typed(site, site.blog, line)
    assert status != 0 and said.count(WARNING) == said.count("[y/N]") == 1 and "hunter2" not in said, said
    assert site.view("docker-web")["services"][0]["revision"] == before


def test_reads_and_other_checkouts_of_the_same_repository_are_not_questioned(site):
    clone = checkout(site, "clone", "git@git.example:Team/shop")
    tools = checkout(site, "tools", "git@git.example:team/tools", "tools")
    for directory, line in ((clone, "compose start"), (WHERE, "compose -p docker start"), (tools, "scale docker-web 1"),
                            (site.blog, "compose ps"), (site.blog, "logs web"), (site.blog, "stack history")):
        status, said = typed(site, directory, line)
        assert status == 0 and WARNING not in said, (line, said)
    for directory, line in ((checkout(site, "tarball"), "compose start"), (tools, "compose -p docker start"),
                            (site.blog, "compose --dry-run down")):
        status, said = typed(site, directory, line)
        assert status == 0 and WARNING in said and "[y/N]" not in said, (line, said)


def test_a_repository_without_a_server_is_recognized_by_its_commits(site):
    first = checkout(site, "first", folder="local")
    for words in "init -q", "add .", "-c user.name=a -c user.email=a@b commit -q -m first", "clone -q . ../second":
        tool("git", "-C", first.parent, *words.split())
    assert typed(site, first, "compose create")[0] == 0
    status, said = typed(site, WHERE / "second/local", "compose down")
    assert status == 0 and WARNING not in said


def test_two_directories_of_one_repository_are_told_apart_unless_the_file_has_moved(site):
    def git(words: str) -> None:
        tool("git", "-C", WHERE / "mono", "-c", "user.name=a", "-c", "user.email=a@b", *words.split())

    warning = "was last deployed from the directory 'shop/app' of this git repository, but this file is in 'blog/app'"
    shop, blog = checkout(site, "mono", folder="shop/app"), checkout(site, "mono", folder="blog/app")
    tools = checkout(site, "mono", folder="tools")
    for words in "init -q", "add .", "commit -q -m first", "clone -q . ../mono-clone":
        git(words)
    assert typed(site, shop, "compose create")[0] == 0
    for line in "compose down", "compose up -d", "down":
        status, said = typed(site, blog, line)
        assert status != 0 and warning in said and "[y/N]" in said, said
    assert warning in site.cli("compose", "-f", blog / "compose.yaml", "stop").stderr
    git("mv shop store")
    git("commit -q -m moved")
    for directory, line in ((WHERE / "mono-clone/shop/app", "compose stop"), (tools, "compose -p app stop"),
                            (WHERE, "compose -f mono-clone/shop/app/compose.yaml stop"),
                            (WHERE / "mono/store/app", "compose down")):
        status, said = typed(site, directory, line)
        assert status == 0 and "last deployed" not in said, (line, said)


def test_the_change_is_made_after_a_confirmation_or_without_a_terminal(site):
    status, said = typed(site, site.blog, "compose stop", b"y\n")
    assert status == 0 and said.count("[y/N]") == 1 and not site.copies("docker-web")
    assert WARNING in site.cli("compose", "-f", site.blog / "compose.yaml", "down").stderr
    site.cli("ps", "docker-web", status=1)
