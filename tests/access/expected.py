# SPDX-License-Identifier: Apache-2.0
"""What each caller must get from each route and call. It is written by hand from docs/ACCESS.md; matrix.py fails if a row is missing.

The owner has a framework in the role "shared" and a service in the role "private". All their names contain "victim". The other
framework's principal runs in "shared" too. Changes name things that do not exist, so that all cells find the same cluster."""

STRANGERS = ("nobody", "wrong secret", "expired token", "revoked principal", "agent's certificate", "other agent's certificate",
             "ended job", "removed user's job")
PRINCIPALS = ("other framework", "viewer", "operator", "owner", "admin")

# "ok" is the status of the row, and nothing of the owner in the answer. With "sees" the answer names the owner's work.
# An administrator may see it anywhere. A certificate of a foreign CA ends every handshake.
RULES = """
#            strangers  other  viewer  operator  owner  admin
public       ok         ok     ok      ok        ok     ok
principal    401        ok     ok      ok        ok     ok
own-list     401        ok     sees    sees      sees   sees
own-by-name  401        404    sees    sees      sees   sees
own-figures  401        404    ok      ok        ok     ok
view         401        403    ok      ok        403    ok
view-work    401        403    sees    sees      403    sees
operate      401        403    403     ok        403    ok
admin        401        403    403     403       403    ok
owner        401        403    403     403       sees   sees
own-file     401        404    403     403       sees   sees
inside       401        403    403     403       ok     ok
own-inside   401        404    403     403       ok     ok
runner       401        ok     403     403       ok     ok
framework    401        400    403     403       ok     400
"""

# The owner has submitted these jobs too. The first two run in "private" and the third in "shared". Agents answer them with 401. Masters answer
# with 403, except on public routes and in these rows. The first row that matches the beginning of a target below /conclave/v1 applies.
JOBS = ("job", "submitting job", "other role's job")
JOB_RULES = r"""
#      target                     job  submitting  other role
GET    (whoami|status|agents)$    ok   ok          ok
GET    agents/fit                 403  ok          ok
GET    batches/1(/why)?$          404  sees        404
GET    batches/1/                 404  ok          404
GET    batches($|\?)              ok   sees        ok
GET    tasks$                     ok   sees        ok
GET    tasks\?find=               ok   ok          ok
GET    files/                     404  404         404
POST   exec\?                     404  404         404
POST   batches$                   403  404         403
POST   batches/1/                 403  403         404
DELETE batches/1$                 403  403         404
"""

# RULE STATUS METHOD TARGET[,TARGET...] [BODY]. A target without a slash in front is below /conclave/v1. A second status is a follower's.
MASTER = """
public       200 GET    /,/page/main.js,/health,/ready,/version,ca
public   403|307 POST   join {"token": "guessed", "host_secret": "h.0"}
public       307 GET    /redirect
principal    200 GET    /slaves,status,agents,machines,masters,series,whoami
principal    501 GET    /system/stats,/logging/toggle,/help
operate      400 POST   /reserve,/unreserve,/create-volumes,/destroy-volumes
principal    200 GET    reservations
operate      404 POST   reservations/add,reservations/release {"machine": "none", "role": "r", "resources": "cpus:1"}
own-list     200 GET    /state,/master/state.json,/state-summary,/frameworks,/tasks,/v2/apps,/metrics/services
own-list     200 GET    survival,/tasks?task_id=victim-task,/frameworks?framework_id=$framework
own-list     200 GET    frameworks,frameworks?find=$framework,frameworks/why?framework=$framework,tasks,tasks?find=vic,services?copies=1,overview,http_sd,events?follow=0
principal    200 GET    roles,roles?role=*
own-list     200 GET    roles?role=shared
own-by-name  200 GET    services/victim-web,services/victim-web/why,services/victim-web/endpoints,/v2/apps/victim-web
public       200 GET    /ping
principal    200 GET    /v2/info,/v2/leader,/v2/deployments,/v2/queue,/v2/pods
own-list     200 GET    /v2/tasks,/v2/groups,/v2/groups/apps,/v2/apps/*,/v2/apps/*/tasks
own-by-name  200 GET    /v2/apps/victim-web/tasks
own-figures  200 GET    /v2/apps/victim-web/versions
inside       200 PUT    /v2/apps/victim-web {}
inside       200 PUT    /v2/apps [{"id": "victim-web"}]
inside       404 DELETE /v2/apps/victim-web/tasks/none
inside       204 DELETE /v2/queue/victim-web/delay
admin        422 DELETE /v2/leader?backup=none
view-work    200 GET    /metrics
view         200 GET    /metrics/snapshot,/flags,/roles,demand,config,members,hash,read,snapshots,scrub
view         200 GET    /weights,/quota
view         405 GET    commands/agent_gone
own-inside   409 POST   exec?task=victim-task,exec?task=victim-web.1.1 {"type": "ATTACH_CONTAINER_OUTPUT", "attach_container_output": {"container_id": {"value": ""}}}
own-inside   409 POST   exec?task=victim-task {"type": "LAUNCH_NESTED_CONTAINER_SESSION", "launch_nested_container_session": {"container_id": {"value": "top"}, "command": {"value": "x"}, "container": {"type": "MESOS", "docker": {"image": "", "parameters": [{"key": "tool", "value": "processes"}]}}}}
own-figures  200 GET    stats?task=victim-task
own-file     200 GET    files/read?task=victim-task&path=stdout&offset=0,files/browse?task=victim-task&framework=$framework
own-file     200 GET    files/download?task=victim-task&path=stdout,files/download?task=victim-web.1.1&path=stdout
own-file     200 GET    files/download?task=victim-task&path=stdout&framework=$framework&agent=$agent
own-file     200 GET    files/tasks?framework=$framework&agent=$agent&prefix=vic
own-inside   200 GET    files/times?task=victim-task&path=stdout,files/times?task=victim-task&path=stdout&framework=$framework&agent=$agent
own-figures  200 GET    usage?service=victim-web&framework=$framework&agent=$agent
principal    200 GET    usage/history?agent=$agent&since_wall_ms=1&until_wall_ms=2&step_ms=10000
owner        200 PUT    services/victim-web?dry_run=1 {"command": "true", "user": "$user"}
owner        200 PUT    services?dry_run=1 {"services": {"victim-web": {"command": "true", "user": "$user"}}}
owner        200 DELETE services/victim-web?dry_run=1
owner        200 POST   services/victim-web/scale?dry_run=1 {"count": 2}
owner        200 POST   services/victim-web/restart?dry_run=1,services/victim-web/rollback?dry_run=1
owner        200 POST   services/victim-web/kill-replaced?grace_ms=0
owner        200 POST   services/victim-web/stop?dry_run=1,services/victim-web/run?dry_run=1,services/victim-web/retry?dry_run=1
owner        200 POST   services/victim-web/one-off?dry_run=1 {"id": "0000abcd"}
owner        200 POST   services/victim-web/one-off?dry_run=1 {"id": "0000abcd", "definition": "command: id\\nuser: $user", "detached": true}
inside       200 POST   services/victim-web/pull?dry_run=1 {"image": "app", "user": "$user", "x-stack": "victim", "x-stack-service": "web"}
own-list     200 GET    batches,batches?name=victim-batch
principal    200 GET    agents/fit?role=private&cpus=1
own-by-name  200 GET    batches/1,batches/1/why
own-figures  200 GET    batches/1/tasks,batches/1/tasks/1
own-file     200 POST   batches/1/release,batches/1/cancel
own-file     200 POST   batches/1/lines {"first": 0, "lines": ["only-for-the-owner"]}
own-inside   412 POST   batches/1/hold,batches/1/retry {"if_revision": 99}
own-inside   412 POST   batches/1/update {"if_revision": 99, "max_running": 1}
own-inside   412 DELETE batches/1 {"if_revision": 99}
inside       404 POST   batches {"task": {"command": "true", "user": "$user", "x-role": "private"}, "after": [{"batch": 99}]}
own-list     200 GET    secrets
own-by-name  200 GET    secrets/victim-config?role=private
owner        200 PUT    secrets/victim-config?role=private&dry_run=1 {"text": "other"}
inside       404 DELETE secrets/none?role=private
own-list     200 GET    sites
own-by-name  200 GET    sites/victim.example
inside       400 PUT    sites/victim.example/certificate?role=private {}
runner       404 DELETE sites/none.example/certificate
runner       404 POST   sites/none.example/renew
admin        200 GET    acme
admin        400 PUT    acme {"server": "none"}
public       404 GET    /.well-known/acme-challenge/token
own-list     200 GET    images
inside       200 GET    images?role=private&target=1
inside       404 POST   images {"role": "private", "name": "none:1", "digest": "sha256:$digits", "agent": "none"}
inside       404 DELETE images?role=private&name=none
inside       404 POST   images/upload?role=private&agent=none
principal    200 GET    volumes,traefik
own-list     200 GET    stacks
own-by-name  200 GET    stacks/victim-stack/history
own-file     200 POST   stacks/victim-stack/rollback {"to": 1, "dry_run": true}
own-inside   409 POST   stacks/victim-stack/abort {"ticket": 0}
own-inside   409 DELETE stacks/victim-stack/history
runner       200 POST   deployments
inside       200 POST   deployments/submit {"services": [{"name": "victim-web"}]}
inside       200 POST   deployments/submit {"more": true, "services": [{"name": "staged", "definition": {"command": "true", "x-role": "private"}}]}
own-by-name  200 GET    deployments/$deployment
own-inside   200 POST   deployments/$deployment/cancel {}
operate      404 POST   mounts/accept?agent=none&path=/none
inside       404 GET    volumes/archive?role=private&name=v&agent=none
inside       404 POST   volumes/archive?role=private&name=v&agent=none&load=1
inside       404 DELETE volumes/archive?role=private&name=v&agent=none&load=1
principal    404 DELETE volumes/999
principal    404 POST   volumes/999/move,volumes/999/cancel,volumes/999/choose,volumes/999/abandon,volumes/999/verify
principal    404 POST   volumes/999/repair,volumes/999/cancel-backup
principal    200 GET    restore-points,volume-protections?role=private
principal    404 GET    volume-jobs/999
principal    200 GET    incidents?search=none
principal    404 GET    incidents/999999
principal    404 DELETE restore-points/999,restore-points/999/pin
principal    404 PUT    restore-points/999/pin {}
principal    404 POST   restore-points/999/restore,volume-jobs/999/cancel
principal    404 POST   volume-snapshots {"volumes": [999]}
inside       200 POST   volume-protections?role=private {"protections": [{"volume": "none"}]}
view         200 GET    backups
principal    200 GET    backups/status?role=none
admin        400 PUT    backups/target {"attempt": 1}
admin        200 DELETE backups/target
operate      409 POST   backups/runs
admin        409 GET    backups/recovery
admin        409 POST   backups/key,backups/recovery/finish
admin        409 POST   backups/recovery/start {}
admin        404 POST   backups/recovery/machines/none,backups/recovery/volumes/999
inside       409 POST   backups/tests {"role": "private", "stack": "none", "duration_ms": 1}
admin        200 POST   key-rotations?dry_run=1
admin        409 POST   key-rotations/recovery-key
admin        200 POST   ca-rotations?dry_run=1 {}
view         200 GET    drills
view         404 GET    drills/999
admin        400 POST   drills {"kind": "none"}
admin        400 POST   rolls,upgrades {}
admin        400 POST   upgrades/package?hash=none&length=1
view         200 GET    operations
view         404 GET    operations/999
admin        404 POST   operations/999/pause,operations/999/resume,operations/999/cancel,hosts/none/remove
principal 200|307 GET   unknown-replicas
principal 404|307 DELETE unknown-replicas/none
operate      200 PUT    config {"history_tasks": 9000}
admin        400 PUT    config/webhook_url,config/heartbeat_url {"text": "none"}
admin        200 DELETE config/webhook_url,config/heartbeat_url
admin        405 GET    config/webhook_url,config/heartbeat_url
operate      404 POST   commands/agent_drain,commands/agent_undrain,commands/agent_forget,commands/agent_gone,commands/agent_revoke {"agent_id": "none"}
operate      200 POST   agents/release-brake {}
operate      404 POST   commands/task_kill {"framework_id": "none", "task_id": "none"}
operate      404 POST   commands/framework_teardown {"framework_id": "none"}
operate      400 POST   /teardown
principal    200 GET    /maintenance/schedule,/maintenance/status,maintenance
operate      200 POST   /maintenance/schedule {"windows": []}
operate      400 POST   /machine/down,/machine/up [{"hostname": "none"}]
operate      409 POST   maintenance/schedule {"windows": [{"start_ns": 1}]}
operate      409 POST   maintenance/cancel,maintenance/down,maintenance/up {"machines": [{"hostname": "none"}]}
operate      200 PUT    /weights []
operate      400 POST   /quota {"role": "none"}
operate      400 DELETE /quota/none
operate      200 POST   roles {"roles": [{"role": "none", "limit": ""}]}
admin        200 PUT    config {"plain_http": ""}
admin        200 PUT    config {"http_names": [""]}
admin        200 POST   join-tokens {}
admin        404 DELETE join-tokens?id=99
admin        404 POST   members {"verb": "promote", "id": 99}
admin        200 GET    users,log,join-tokens,archive,/files/read?path=/master/log,/files/browse?path=/master,/files/debug
admin        404 GET    /files/download?path=/none
admin        404 GET    snapshot
admin        202 POST   snapshot?index=1 {}
admin        200 POST   scrub {}
admin        400 GET    diff
admin        200 GET    audit
admin        409 POST   users/principal_add {"name": "admin", "kind": "person", "rights": "", "secret_hash": "$bytes"}
admin        404 POST   users/principal_secret {"name": "none", "secret_hash": "$bytes"}
admin        404 POST   users/principal_rights,users/principal_remove {"name": "none"}
admin        200 POST   users/principals_confirm {"incarnation": 0}
"""

AGENT = """
public       200 GET    /health,/ready,/version
principal    501 GET    /containerizer/debug,/system/stats,/logging/toggle,/help
admin        400 POST   /api/v1/executor
principal    501 POST   /api/v1/resource_provider
view         200 GET    /flags,/metrics/snapshot
view-work    200 GET    /metrics,/state,/slave(1)/state,/containers,/monitor/statistics
view         200 GET    /monitor/container,/monitor/service?service=victim-web&framework_id=$framework
view         200 GET    /monitor/history?since_wall_ms=1&until_wall_ms=2&step_ms=10000
inside       200 GET    /files/times?path=$sandbox/stdout
owner        200 GET    /files/tasks?path=/frameworks/$framework&prefix=vic
owner        200 GET    /files/read?offset=0&path=$sandbox/stdout,/files/browse?path=$sandbox,/files/download?path=$sandbox/stdout
owner        200 GET    /files/download?path=$directory/stdout
admin        200 GET    /files/read?path=/slave/log
admin        200 GET    /files/debug
operate      404 POST   /mounts/accept?path=/none
admin        404 GET    /volumes/archive?role=private&name=v
public       403 GET    /volumes/stream
admin        400 POST   /images/upload?role=private
public       403 GET    /images/blob?role=private&image=sha256:$digits
"""

# RULE STATUS TYPE[,TYPE...] [the member of the call]
BOTH_CALLS = """
principal    200 GET_HEALTH,GET_VERSION,GET_OPERATIONS
view         200 GET_FLAGS,GET_LOGGING_LEVEL,GET_METRICS {}
operate      200 SET_LOGGING_LEVEL {"level": 0, "duration": {"nanoseconds": 1}}
"""

MASTER_CALLS = BOTH_CALLS + """
principal    200 GET_MASTER,GET_AGENTS,GET_EXECUTORS
own-list     200 GET_STATE,GET_FRAMEWORKS,GET_TASKS
view         200 GET_ROLES,GET_WEIGHTS,GET_QUOTA
operate      200 UPDATE_WEIGHTS,UPDATE_QUOTA {}
operate      400 SET_QUOTA,REMOVE_QUOTA {"role": "none", "quota_request": {}}
view-work    200 SUBSCRIBE
admin        404 LIST_FILES,READ_FILE {"path": "/none", "offset": 0}
operate      400 TEARDOWN {"framework_id": $id}
operate      400 DRAIN_AGENT,DEACTIVATE_AGENT,REACTIVATE_AGENT {"agent_id": $id}
operate      404 MARK_AGENT_GONE {"agent_id": $id}
operate      400 RESERVE_RESOURCES,UNRESERVE_RESOURCES,CREATE_VOLUMES,DESTROY_VOLUMES {"agent_id": $id}
operate      400 GROW_VOLUME,SHRINK_VOLUME {"volume": $disk, "addition": $disk, "subtract": {"value": 1}}
principal    200 GET_MAINTENANCE_STATUS,GET_MAINTENANCE_SCHEDULE
operate      200 UPDATE_MAINTENANCE_SCHEDULE {"schedule": {}}
operate      400 START_MAINTENANCE,STOP_MAINTENANCE {"machines": [{"hostname": "none"}]}
"""

AGENT_CALLS = BOTH_CALLS + """
principal    200 GET_AGENT,GET_RESOURCE_PROVIDERS
view-work    200 GET_STATE,GET_TASKS,GET_EXECUTORS,GET_FRAMEWORKS,GET_CONTAINERS
owner        200 LIST_FILES {"path": "$sandbox"}
owner        200 READ_FILE {"path": "$sandbox/stdout", "offset": 0}
inside       400 LAUNCH_NESTED_CONTAINER,LAUNCH_NESTED_CONTAINER_SESSION {"container_id": {"value": "n", "parent": $container}, "command": {"shell": false, "value": "/none"}}
inside       404 WAIT_NESTED_CONTAINER,KILL_NESTED_CONTAINER,REMOVE_NESTED_CONTAINER {"container_id": {"value": "n", "parent": $container}}
inside       404 WAIT_CONTAINER,KILL_CONTAINER,REMOVE_CONTAINER {"container_id": {"value": "n", "parent": $container}}
inside       409 ATTACH_CONTAINER_INPUT,ATTACH_CONTAINER_OUTPUT {"container_id": $container}
operate      200 PRUNE_IMAGES {}
principal    501 LAUNCH_CONTAINER {"container_id": $id}
principal    501 ADD_RESOURCE_PROVIDER_CONFIG,UPDATE_RESOURCE_PROVIDER_CONFIG {"info": {"type": "t", "name": "n"}}
principal    501 REMOVE_RESOURCE_PROVIDER_CONFIG,MARK_RESOURCE_PROVIDER_GONE {"type": "t", "name": "n", "resource_provider_id": $id}
"""

# Every caller knows the id of the owner's framework and of its stream.
SCHEDULER_CALLS = """
framework    202 ACCEPT,DECLINE,ACCEPT_INVERSE_OFFERS,DECLINE_INVERSE_OFFERS,REVIVE,SUPPRESS,REQUEST,RECONCILE {"offer_ids": [$id]}
framework    202 KILL,ACKNOWLEDGE {"task_id": $id, "agent_id": $id, "uuid": "$bytes"}
framework    202 SHUTDOWN,MESSAGE {"executor_id": $id, "agent_id": $id, "data": ""}
framework    202 RECONCILE_OPERATIONS,ACKNOWLEDGE_OPERATION_STATUS {"operation_id": $id, "agent_id": $id, "uuid": "$bytes"}
framework    200 UPDATE_FRAMEWORK,SUBSCRIBE {"framework_info": $info}
framework    202 TEARDOWN
"""


def on_link(frame: str, caller: str) -> str:
    """The answer to a first frame on the agents' port. The Hello claims the record of the first agent."""
    if "agent's" not in caller:
        return "no handshake"
    return "WELCOME" if frame == "HELLO" and caller == "agent's certificate" else "REFUSED"


ON_PEER_PORT = "no handshake"       # for every frame and caller, because none is a master

# These two protocols have no credentials, so all callers are the same. They may read where the leader and the services are, and no more.
ZOOKEEPER = {"exists": "answered", "getData": "answered", "getChildren": "answered", "create": "refused", "delete": "refused",
             "setData": "refused", "setACL": "refused", "multi": "refused"}
DNS = {"A": "answered", "SRV": "answered", "AXFR": "refused", "UPDATE": "refused"}
