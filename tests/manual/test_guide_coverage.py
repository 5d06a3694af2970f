# SPDX-License-Identifier: Apache-2.0
"""Checks that every command in a guide's code blocks belongs to a test. This program only reads files.

Most guides are read and typed by a test, which fails if a command is left. RUN_BY lists the commands that a test runs
with its own operands instead, as does ELSEWHERE for the operator's pages. No test runs those in NEVER_RUN.

Commands inside sentences are typed only for the operator's pages. For the others, `tools/lint references` checks that
the command and its flags exist."""

import re

import pytest
from cluster import TOP
from guide import FENCE, commands_of, text_of
from operating_manual import ELSEWHERE, PAGES, Manual

GUIDES = sorted(path.name for path in (TOP / "docs").glob("*.md"))
# These need an RPM distribution's repositories or an OpenStack cloud.
NEVER_RUN = {"dnf ", "CONCLAVE_JOIN='10.0.0.1 TOKEN' dnf ", "openstack stack "}
# The tests that type a whole page, besides test_guides.py and operating.py.
TYPED_BY = {
    "BACKUPS.md": "containers/test_backup_commands.py",
    "DEPLOY-FROM-CI.md": "containers/test_https.py",
    "DUMP-BACKUPS.md": "containers/test_backups.py",
    "FLOATING-IP.md": "containers/test_proxy.py",
    "HTTPS.md": "containers/test_https.py",
    "JOB-IDENTITY.md": "access/test_job_identity.py",
    "MOVING-A-HOST.md": "containers/test_moving_a_host.py",
    "TUTORIAL.md": "lib/tutorial_steps.py",
}
# The sections that docker_and_ipv6.py types.
DOCKER_SECTIONS = {"CLIENT-IMAGE.md": "Run the client", "FIREWALLS.md": "Share a host with Docker"}
# The test that runs each section of DATA-TEAMS.md.
EXAMPLES = {
    "Spark": "campaigns/spark/test_spark.py",
    "Dask": "submitters/test_submitters.py",
    "Snakemake": "submitters/test_submitters.py",
    "PyTorch": "slurm/test_programs.py",
    "Ray": "slurm/test_programs.py",
    "Open MPI": "slurm/test_programs.py",
    "submitit": "slurm/test_programs.py",
}
FIREWALL_TEST = "containers/test_firewalls.py"
# For each command: the test that runs it, and the call in that test.
RUN_BY = {
    "CLIENT-IMAGE.md": {
        "docker build --target packages --output build/packages .": ("platforms/dockerfile.py", '"--target=packages"'),
        "docker build --tag conclave .": ("platforms/dockerfile.py", '"--tag=conclave"'),
    },
    "ENCRYPTION.md": {
        "conclave config set encryption on": ("containers/encrypted_hosts.py", '"set", "encryption", "on"'),
        "conclave config set key_generation 1": ("containers/test_encryption.py", '"set", "key_generation", "1"'),
    },
    "FIREWALLS.md": {
        command: (FIREWALL_TEST, command)
        for command in (
            "ufw allow conclave-master",
            "ufw allow conclave-agent",
            "firewall-cmd --permanent --add-service=conclave-master",
            "firewall-cmd --permanent --add-service=conclave-agent",
            "firewall-cmd --reload",
        )
    },
    "REPLICATED-VOLUMES.md": {
        "conclave volume ls": ("kernels/stage.py", 'conclave("volume", "ls",'),
        "conclave volume show rows": ("kernels/test_disks.py", 'conclave("volume", "show", VOLUME)'),
        "conclave doctor --survives": ("kernels/test_failover.py", 'conclave("doctor", "--survives")'),
        "conclave volume move rows a2": ("kernels/test_volume_life.py", 'do("volume", "move", VOLUME,'),
        "conclave volume verify rows": ("kernels/test_volume_life.py", 'do("volume", "verify", VOLUME)'),
        "conclave volume verify --repair rows": ("kernels/test_disks.py", 'do("volume", "verify", "--repair", VOLUME)'),
        "conclave volume repair rows": ("kernels/test_disks.py", 'do("volume", "repair", VOLUME)'),
        "conclave volume choose rows a2": ("kernels/test_disks.py", 'do("volume", "choose", VOLUME,'),
    },
    "SITES.md": {
        f"conclave site {command}": ("integration/test_site_commands.py", f'"site", "{command.split()[0]}"')
        for command in (
            "ls",
            "show shop.example.com",
            "renew shop.example.com",
            "set-cert shop.example.com --cert fullchain.pem --key privkey.pem",
            "rm-cert shop.example.com",
            "set-cert '*.example.com' --dns-hook hook.sh",
        )
    },
    "STATS.md": {
        "conclave stats https://shop.example.com --since 10m": ("campaigns/usage_history.py", '"stats", f"https://'),
        "conclave why shop-web --at 2027-01-09T02:53:30Z": ("integration/test_stats.py", '"why", "blog-web", "--at"'),
    },
}
PROGRAMS = "conclave|apt|apt-get|curl|docker|export|scp|sed|ssh|sudo|systemctl|ufw"
COMMAND_LINE = re.compile(rf"^(?:\$ |\w+# |(?:{PROGRAMS}) ).*", re.M)


def source(test: str) -> str:
    return (TOP / "tests" / test).read_text()


def untyped_commands(page: str) -> set[str]:
    """Returns the commands that no test reads from the page."""
    if page in PAGES or f'@guide("{page}")' in source("manual/test_guides.py"):
        return set()
    if page in TYPED_BY:
        test = source(TYPED_BY[page])
        assert f'{page}"' in test, f"{TYPED_BY[page]} no longer reads {page}"
        assert re.search(r"\.finish\(\)|assert .*left\b", test), f"{TYPED_BY[page]} may leave commands out"
        return set()
    sections = text_of(page).split("\n## ")
    if heading := DOCKER_SECTIONS.get(page):
        assert f'commands_of("docs/{page}", "{heading}")' in source("integration/docker_and_ipv6.py")
        sections = [section for section in sections if not section.startswith(f"{heading}\n")]
    if page == "DATA-TEAMS.md":
        assert [title for title, test in EXAMPLES.items() if f'example("{title}")' not in source(test)] == []
        sections = [section for section in sections if section.partition("\n")[0] not in EXAMPLES]
    return set(commands_of("\n".join(sections)))


def hidden_commands(text: str) -> list[str]:
    """Returns the commands that a test would take for output, and the blocks that have no fence."""
    output = "".join(block for kind, block in FENCE.findall(text) if kind == "text")
    return COMMAND_LINE.findall(output) + re.findall(r"\n\n {4,}(\S.*)", FENCE.sub("-", text))


@pytest.mark.parametrize("page", GUIDES)
def test_every_command_of_a_guide_has_a_test(page):
    assert hidden_commands(text_of(page)) == []
    listed = RUN_BY.get(page, {})
    assert untyped_commands(page) == listed.keys()
    for command, (test, call) in listed.items():
        assert call in source(test), f"{test} no longer runs: {command}"


def test_the_operating_test_follows_every_section_with_commands():
    story = source("integration/operating.py")
    assert [title for title in Manual().sections if f'"{title}"' not in story] == []


def test_only_the_listed_commands_are_never_run():
    assert {command for command, test in ELSEWHERE.items() if not test} == NEVER_RUN


def test_a_command_cannot_pass_as_output():
    text = "```text\nNAME STATE\nconclave ps\n```\n\n```\nconclave up\n```\n\n    conclave down\n"
    assert hidden_commands(text) == ["conclave ps", "conclave down"]
