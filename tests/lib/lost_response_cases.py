# SPDX-License-Identifier: Apache-2.0
"""A case for every command that changes a cluster. lost_responses.py runs them. The steps of a story run in order."""

import dataclasses


@dataclasses.dataclass
class Step:
    command: str  # loses the first response to each of its changes
    meanwhile: str = ""  # what a colleague does before the resend; by default, an unrelated change
    after: str = ""  # must succeed afterwards
    before: str = ""
    status: int = 0
    says: str = ""
    skips: int = 0  # the number of lost responses before the one that `meanwhile` follows
    differs: bool = False  # the second response is documented to differ from the first


COMPOSE_FILE = """
services:
  front:
    image: oci:${IMAGE}:base
    x-host: true
    command: [sleep, "999"]
    user: root
    environment: {V: "${V:-1}"}
    stop_grace_period: 1s
    x-drain: 0s
    deploy:
      update_config: {monitor: 0s}
"""

FUNCTIONS = """
has() { "${@:2}" | grep -E "$1"; }
lacks() { local output; output=$("${@:2}"); ! grep -E "$1" <<<"$output"; }
eventually() { until "$@"; do sleep 0.1; done; }
field() { "${@:2}" --json | grep -o "\\"$1\\": *\\"*[^,}\\"]*" | head -1 | sed 's/.*[:" ]//'; }
create() { conclave run -d --name "$1" -u root --set x-drain=0s "${@:2}"; }
"""

RUN = "conclave run --name s -u root --set x-drain=0s --set deploy.update_config.monitor=0s 'exec sleep 999'"
WINDOW = "conclave maintenance add a1 --in 9h --for 1h"
SUPPLY = "conclave site set-cert a.test --cert 0.crt --key 0.key"
HOOK = "echo '#!/bin/sh' | conclave site set-cert '*.b.test' --dns-hook - -d"
JOIN = "on-host conclave join $CONCLAVE_MASTERS $(grep -om1 'cvj_[[:alnum:]_-]*' token) --advertise $NET.93"


def volume_check(command: str, result: str, says: str) -> Step:
    """The check ends before the resend, because the masters ignore a second request while the first one runs."""
    last = f'"$(field {result} conclave volume show rows)"'
    return Step(
        command,
        before=f"echo {last} >id",
        meanwhile=f'ended() {{ test {last} != "$(<id)"; }}; eventually ended; echo {last} >id; '
        "conclave role set other --weight $(<id)",
        after=f"test {last} = $(<id)",
        says=says,
    )


# These need no agent.
SHORT = {
    "down": Step(
        "conclave down web",
        before="create web 'sleep 1'",
        meanwhile="eventually lacks ^web conclave ps; create web 'sleep 2'",
        after="has 'sleep 2' conclave inspect web",
        status=1,
        says="by another request",
    ),
    "unchanged secret": Step(
        "echo old | conclave secret set --config motd",
        before="echo old | conclave secret set --config motd",
        meanwhile="echo new | conclave secret set --config motd",
        after="has new conclave secret show motd",
    ),
    "config": Step(
        "conclave config set history_tasks 771",
        "conclave config set history_tasks 772",
        "has 772 conclave config get history_tasks",
    ),
    "join token": Step(
        "conclave join-token create --agent",
        after="test $(conclave join-token ls | grep -c agent) = 1",
        status=1,
        says="cannot be shown again",
        differs=True,
    ),
    "member": Step(
        "conclave members add --peer $NET.91", "conclave members remove 4", "lacks 91:5060 conclave members ls"
    ),
}

STORIES = {
    "short": list(SHORT.values()),
    "service": [
        Step(RUN),
        Step("conclave scale -d s 3", "conclave scale -d s 1", "test $(field count conclave ps s) = 1"),
        Step("conclave update -d s -e A=ada", "conclave update -d s -e A=bob", "has bob conclave inspect s"),
        Step("conclave rollback -d s"),
        Step("conclave restart -d s"),
        Step(
            "conclave rebalance -d s",
            before="conclave agent drain a2; conclave scale s 2; conclave agent undrain a2",
        ),
        Step("conclave task kill $(field task conclave ps s)", before="conclave restart s"),
        Step("conclave stop s"),
        Step("conclave job run --name j -u root --cron '0 3 29 2 *' true"),
        Step("conclave job run j"),
    ],
    "stack": [
        Step("conclave up -p shop"),
        Step("conclave stack run front true"),
        Step("V=2 conclave up"),
        Step("conclave stack rollback"),
        Step("conclave down --purge"),
    ],
    "compose": [
        Step("conclave compose create"),
        Step("conclave compose up -d --wait"),
        Step("conclave compose run --rm -T front true"),
        Step("conclave compose restart"),
        Step("conclave compose scale front=2"),
        Step("conclave compose kill"),
        Step("conclave compose start"),
        Step("conclave compose stop"),
        Step("conclave compose rm -f"),
        Step("conclave compose down", before="conclave compose up -d --wait"),
    ],
    "pull": [Step("conclave compose -f pull.yaml pull", differs=True)],  # Progress reports are not stored.
    "build": [
        Step(
            "conclave compose -f build.yaml build",
            before="echo 'services: {app: {build: app}}' >build.yaml; mkdir app; "
            "printf 'FROM scratch\\nCOPY Dockerfile /\\n' >app/Dockerfile",
            after="test $(conclave image ls | grep -c shop-app) = 1",
        ),
    ],
    "replicated": [
        volume_check("conclave volume verify rows", "verified", "are equal"),
        volume_check("conclave volume verify rows --repair", "verified", "are equal"),
        volume_check("conclave volume repair rows", "repaired", "is clean"),
    ],
    "volume": [
        Step("conclave volume choose v a1", before="conclave volume load v empty.tar --machine a1"),
        Step("conclave volume move v a2", before="eventually has healthy conclave status"),
        Step("conclave volume give v heir"),
        Step("conclave volume abandon v --role heir --machine a2"),
        Step("conclave volume rm v --role heir --machine a2"),
    ],
    "restore points": [
        Step(
            "conclave volume snapshot p",
            before="conclave volume load p empty.tar --machine a1",
            after="test $(conclave volume history p | grep -c manual) = 1",
        ),
        Step("conclave volume restore p", after="test $(conclave volume history p | grep -c replaced) = 1"),
        Step("conclave volume save p p.tar --snapshot", after="eventually lacks export conclave volume history p"),
        Step("conclave volume rm --purge p", before="conclave volume rm p", after="lacks a1 conclave volume history p"),
    ],
    "backup": [
        Step(  # The lost response only reports the progress of the check, which the next leader repeats.
            "conclave backup setup $PWD/target --no-run",
            before="mkdir target; sed -i '/user: root/a\\    volumes: [/data]' compose.yaml; conclave up",
            says="Recovery key",
            differs=True,
        ),
        Step("conclave backup run", after="test $(field run conclave backup status) = 1", says="is complete"),
        Step("conclave backup test shop", after="lacks backup-test conclave volume ls", says="passed"),
        Step(
            "conclave backup pin $(conclave backup status | awk '$2 == \"ok\" {print $1; exit}') --name kept",
            after="has 'pinned as kept' conclave volume history",
            says="is pinned",
        ),
        Step(
            "conclave backup unpin $(conclave volume history | awk '/pinned/ {print $2, $1}')",
            after="lacks pinned conclave volume history",
            says="is released",
        ),
        Step(
            "conclave backup cancel $(conclave backup status | awk '$2 == \"ok\" {print $1; exit}')",
            says="no upload is running",
        ),
        Step("conclave backup disable --yes", says="nothing was deleted"),
    ],
    "proxy": [
        Step(
            "conclave proxy up -d --image oci:$IMAGE:base",
            after="has proxy-traefik conclave secret ls; conclave down -p proxy",
            says="created user proxy",
        ),
    ],
    "backup-restore": [
        Step(
            "conclave backup restore --missing --yes",
            before="mkdir target; conclave backup setup $PWD/target --no-run || test $? = 2",
            after="lacks unreachable conclave agent ls",
        ),
    ],
    "image": [
        Step("conclave image push empty.tar i:1"),
        Step("conclave image rm i:1", "conclave image push empty.tar i:1", "has i:1 conclave image ls"),
        Step("conclave image prune"),
    ],
    "secret": [
        Step(
            "echo a | conclave secret set --config c",
            "echo bob | conclave secret set c",
            "has bob conclave secret show c",
        ),
        Step("conclave secret rm c", "echo bob | conclave secret set --config c", "has bob conclave secret show c"),
        Step("conclave secret rm late", "echo bob | conclave secret set late", "has late conclave secret ls"),
    ],
    "site": [
        Step(SUPPLY, "conclave site rm-cert a.test", "lacks supplied conclave site ls"),
        Step("conclave site rm-cert a.test", SUPPLY, "has supplied conclave site ls", before=SUPPLY),
        Step(HOOK, "conclave site rm-cert '*.b.test'", "lacks wildcard conclave site ls"),
        Step("conclave site renew '*.b.test' -d", before=HOOK),
    ],
    "batch": [
        Step("conclave batch run -d -q --hold -u root 'sleep 999'"),
        Step("conclave batch release 1", "conclave batch hold 1", "has held conclave batch ls"),
        Step("conclave batch hold 1", "conclave batch release 1", "lacks held conclave batch ls"),
        Step(
            "conclave batch update 1 --max-running 3",
            "conclave batch update 1 --max-running 5",
            "has 'at once +5' conclave batch show 1",
        ),
        Step("conclave batch cancel 1"),
        Step("conclave batch retry 1", "conclave batch cancel 1"),
        Step("conclave batch rm 1"),
        Step("sbatch --hold -D /tmp --wrap 'sleep 999'"),
        Step("scontrol release 2", "scontrol hold 2"),
        Step(
            "scontrol update jobid=2 timelimit+=5",
            after="has TimeLimit=00:15:00 scontrol show job 2",
            before="scontrol update jobid=2 timelimit=10",
        ),
        Step("scancel 2"),
        Step("srun -D /tmp true"),
    ],
    "access": [
        Step("conclave user add eve view", "conclave user rm eve", "lacks ^eve conclave user ls"),
        Step("conclave user import users view", before="echo eve a-long-imported-secret >users"),
        Step("conclave user grant eve operate", "conclave user revoke eve operate", "lacks operate conclave user ls"),
        Step("conclave user revoke eve view", "conclave user grant eve view", "has ^eve.*view conclave user ls"),
        Step("conclave user token eve >token", after="CONCLAVE_TOKEN=$(<token) conclave ps"),
        Step("conclave user rm eve", "conclave user add eve view", "conclave user show eve"),
        Step("conclave join-token revoke 1", before="conclave join-token create --agent"),
    ],
    "roles": [
        Step("conclave role set r --weight 2", "conclave role set r --weight 73", "has 73 conclave role show r"),
        Step("conclave role reset r", "conclave role set r --weight 74", "has 74 conclave role show r"),
        Step("conclave reservation add a1 r mem:1"),
        Step(
            "conclave reservation release a1 r",
            "conclave reservation add a1 r mem:2",
            "has a1 conclave reservation ls",
        ),
        Step("conclave import mesos --apply -- mesos-master --weights=w=2 --work_dir=/tmp/none"),
        Step(
            "conclave framework teardown $(field id conclave framework ls)",
            before="conclave run -u root 'sleep 999' &>/dev/null & eventually has RUNNING conclave task ls",
        ),
    ],
    "machines": [
        # The command reports that its drain was canceled.
        Step("conclave agent drain a1", "conclave agent undrain a1", "lacks drain conclave agent ls", status=1),
        Step("conclave agent undrain a1", "conclave agent drain a1", "has drain conclave agent ls"),
        Step("conclave agent release-brake"),
        Step(WINDOW, "conclave maintenance cancel a1", "lacks a1 conclave maintenance ls"),
        Step("conclave maintenance cancel a1", WINDOW, "has a1 conclave maintenance ls", before=WINDOW),
        Step("conclave maintenance down a1"),
        Step("conclave maintenance up a1"),
        Step("conclave agent forget a2", status=1, says="unreachable"),
        Step("conclave agent gone --force a2"),
        Step("conclave agent revoke a1"),
    ],
    "operations": [
        Step(
            "conclave host remove a2 --detach",
            before="conclave run --name pinned -u root --constraint node.hostname==a2 'exec sleep 999'",
            after="test $(conclave operation ls | grep -c host-remove) = 1",
        ),
        Step("conclave operation pause 1 -d", "conclave operation resume 1 -d", "has running conclave operation ls"),
        Step(
            "conclave operation resume 1 -d",
            "conclave operation pause 1",
            "has paused conclave operation ls",
            before="conclave operation pause 1",
        ),
        Step("conclave operation cancel 1"),
    ],
    "members": [
        # The election after the kill may undo the transfer, which must not be made again then.
        Step("conclave members transfer 2>said || grep 'was not repeated' said", differs=True),
        Step("conclave members demote 3", "eventually conclave members promote 3", "lacks learner conclave members ls"),
        Step("conclave members promote 3", before="conclave members demote 3"),
        Step("conclave members replace 3 --peer $NET.92 --wait 1", status=1, says="not ready"),  # Nobody starts it.
        Step("conclave members remove 4"),
    ],
    "replace": [
        Step(
            "conclave members replace 3 --peer $NET.92",
            after="has '^4 .*voter' conclave members ls; lacks '^[35] ' conclave members ls",
        ),
    ],
    "replace-demoted": [
        Step(  # The second change is the promotion.
            "conclave members replace 3 --peer $NET.92",
            meanwhile="eventually conclave members demote 4",
            after="has '^4 .*learner' conclave members ls",
            skips=1,
        ),
    ],
    "forget": [Step("conclave agent forget a2", after="lacks unreachable conclave agent ls")],
    "join-master": [
        Step(
            f"{JOIN} --no-agent",
            before="conclave join-token create >token",
            after="test $(conclave log ls | grep -c ' member_join ') = 1; lacks '^5 ' conclave members ls",
            says="is master 4",
        ),
    ],
    "join-agent": [
        Step(  # Each request gets a certificate for the same name and key, and an audit log entry.
            f"{JOIN} --agent",
            before="conclave join-token create --agent >token",
            after="test $(conclave agent ls | grep -c newcomer) = 1",
            says="is an agent",
            differs=True,
        ),
    ],
}
