# SPDX-License-Identifier: Apache-2.0
"""All that takes input, as the tables in the source have it, and why some of it has no case."""

import re

from api_table import route_prefixes
from machine import TOP

TABLES = {  # kind: the file below src/scheduler, and what a row looks like
    "route": ("api/routes.c", r'^    \{"(/[^"]*)",'),
    "operator": ("api/api_operator.c", r'^    \{"([A-Z_]+)", RIGHT'),
    "scheduler": ("api/api_scheduler.c", r"(?:case |== )CALL\(([A-Z_]+)\)"),
    "marathon": ("marathon/routes.c", r'\{"([a-z]+)", \w+_serve,'),
    "command": ("state/command.h", r"^    X\((\w+), [A-Z]\w+, \d\)"),
}

REASONS = {
    "It is proposed while the state is made, in pieces whose size the leader chooses, and that time is printed.": """
        command:leader_started command:agent_register command:task_report command:agent_inventory""",
    "The leader proposes it for one record, and it has only numbers and ids.": """
        command:framework_disconnected command:framework_expire command:task_vanished command:agent_returned
        command:agent_unreachable command:agent_expire command:agent_evict command:agent_shutdown command:agent_network
        command:agent_silent command:agent_leave command:lease_end
        command:agent_vacate command:job_run command:job_rewind command:task_evict command:member_promoted""",
    "The leader proposes it for a table of at most 256 records, whose texts are bounded.": """
        command:notice_change command:notice_sent""",
    "The leader proposes at most 64 changes of a table of 1,024 records, whose texts are bounded.": """
        command:incident_change""",
    "It names one master, of at most 32, and would change who leads. Its route has a case.": """
        command:member_add command:member_join command:member_remove command:member_request command:member_replace
        command:member_pin command:voter_goal""",
    "It names one record by an id or a number. Its route has a case with the largest body.": """
        command:join_token_add command:join_token_revoke command:agent_forget command:agent_revoke
        command:operation_acknowledge""",
    "It names one volume by its number. Its route has a case with the largest body.": """
        command:volume_move command:volume_stay command:volume_choose command:volume_abandon command:volume_remove
        command:replica_step""",
    "It needs an agent that has the image. It walks at most 2,000 images, and a removal the versions too.": """
        command:image_put command:image_use command:image_remove""",
    "It needs an agent that has pulled the image. It walks at most 4,000 tags.": "command:tag_pulled",
    "It needs an agent that stores restore points. It names at most 256 volumes, or 250 points in each list.": """
        command:point_inventory command:point_remove command:volume_snapshot command:volume_restore
        command:volume_job_step command:volume_job_cancel command:point_mirror""",
    "It needs a backup target. Its lists have at most 1,000 entries, and it drops at most 50,000 records.": """
        command:backup_target_set command:backup_target_remove command:backup_run command:backup_resume
        command:backup_tested command:backup_begin command:backup_end command:backup_inventory
        command:volume_recover command:backup_key_reserve command:backup_key_reveal""",
    "It needs a backup, and walks at most 100,000 restore points.": "command:backup_pin command:backup_unpin",
    "It needs an upload, and changes at most two records.": "command:backup_cancel command:backup_slow",
    "It needs a backup target, and names at most 2,000 agents.": "command:recovery_begin command:recovery_step",
    "It copies at most 256 KiB, and names at most 1,000 agents.": """
        command:drill_begin command:drill_step command:cluster_op_begin command:cluster_op_step
        command:cluster_op_control""",
    "It changes one record, whose texts are bounded. Its route has a case, or the leader proposes it.": """
        command:acme_set command:earlier_backups_end command:certificate_fail command:certificate_request""",
    "The leader proposes it with values of a bounded size, or it walks the sealed values once.": """
        command:key_stage command:key_activate command:key_reseal command:key_retire""",
    "It has no fields, and stores one idempotency key.": "command:request_record",
}


def names(kind: str) -> list[str]:
    path, row = TABLES[kind]
    rows = set(re.findall(row, (TOP / "src" / "scheduler" / path).read_text(), re.MULTILINE))
    return sorted(rows | route_prefixes() if kind == "route" else rows)


def faults(cases: list) -> list[str]:
    """What has neither a case nor a reason, and what a case or a reason names in vain."""
    known = {f"{kind}:{name}" for kind in TABLES for name in names(kind)}
    named = {name for case in cases for name in case.covers} | set(" ".join(REASONS.values()).split())
    missing = [f"{name} has no case in tests/bench/inputs, and no reason in surface.py" for name in known - named]
    stale = [f"{name} is named in tests/bench/inputs, and the source has none" for name in named - known]
    return sorted(missing) + sorted(stale)
