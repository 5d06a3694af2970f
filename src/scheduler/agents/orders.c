/* SPDX-License-Identifier: Apache-2.0
 * Messages to agents: refusals, the leader's address, orders. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/syscall_limits.h"
#include "scheduler/agents/batch_task.h"
#include "scheduler/agents/secret_payload.h"
#include "scheduler/agents/private.h"
#include "scheduler/networks/distributor.h"
#include "scheduler/node/authenticate.h"
#include "scheduler/node/keyring.h"
#include "scheduler/agents/volume_orders.h"
#include "scheduler/state/backups/saved_images.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/obligations.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/services/unchecked.h"
#include "scheduler/state/services/sticky.h"
#include "services/proxy/backends.h"
#include "services/spec/exposed_ports.h"
#include "services/spec/spec_options.h"
#include "services/spec/spec_sockets.h"
#include "services/spec/spec_storage.h"
#include "services/spec/spec_subpaths.h"
#include "wire/executor_info.h"
#include "wire/order.h"
#include "wire/protobuf.h"
#include "wire/resources_reserved.h"

#define FRAMEWORK_INFO_SENT_MAX 4096       /* bytes; every launch carries it */
#define LAUNCH_BACKLOG_MAX      (4u << 20) /* bytes: half of the lane */

static int out_send(struct agents *a, struct link *link, enum link_lane lane, uint16_t type) {
    int rc = link_send(link, lane, type, a->out.data, a->out.len, NULL, 0);
    if (rc == ERR_BUSY) link_close_overflow(link); /* the agent does not read: its next Hello settles what it missed */
    return rc;
}

int agents_send(struct agents *a, struct link *link, enum link_lane lane, uint16_t type,
                const ProtobufCMessage *message) {
    buf_clear(&a->out);
    int rc = protobuf_print(message, &a->out);
    return rc ? rc : out_send(a, link, lane, type);
}

Conclave__Link__Fence agents_fence(const struct leader *lead) {
    Conclave__Link__Fence fence = CONCLAVE__LINK__FENCE__INIT;
    fence.cluster_id.data = (uint8_t *)lead->config->replica.cluster_id;
    fence.cluster_id.len = sizeof lead->config->replica.cluster_id;
    fence.incarnation = state_incarnation(lead->state);
    fence.term = lead->term;
    fence.has_began_ms = 1;
    fence.began_ms = state_began_ms(lead->state);
    return fence;
}

Conclave__Log__LaunchId agents_launch_id(struct launch_id id) {
    Conclave__Log__LaunchId message = CONCLAVE__LOG__LAUNCH_ID__INIT;
    message.index = id.index;
    message.n = id.n;
    message.k = id.k;
    return message;
}

static void refuse(struct agents *a, struct agent_link *l, Conclave__Link__Refused *refused) {
    log_event(LOG_WARN, "agent_refused", "agent=%" PRIu32 " why=%s", l->agent, refused->reason);
    if (a->lead->current && state_agent(a->lead->state, l->agent))
        agents_soft(a, l->agent)->refused_ms = a->listening.now_ms;
    (void)agents_send(a, l->link, LINK_CONTROL, FRAME(REFUSED), &refused->base);
    link_close(l->link);
}

void agents_refuse(struct agents *a, struct agent_link *l, const char *why, bool permanent) {
    Conclave__Link__Refused refused = CONCLAVE__LINK__REFUSED__INIT;
    refused.reason = (char *)why;
    refused.permanent = permanent;
    refuse(a, l, &refused);
}

void agents_refuse_gone(struct agents *a, struct agent_link *l) {
    Conclave__Link__Refused refused = CONCLAVE__LINK__REFUSED__INIT;
    Conclave__Link__Fence fence = agents_fence(a->lead);
    refused.reason = (char *)"the agent was marked gone by the operator";
    refused.permanent = true;
    refused.gone = &fence;
    refuse(a, l, &refused);
}

void agents_refuse_clone(struct agents *a, struct agent_link *l, const char *why) {
    Conclave__Link__Refused refused = CONCLAVE__LINK__REFUSED__INIT;
    refused.reason = (char *)why;
    refused.has_clone = refused.clone = 1;
    refuse(a, l, &refused);
}

void agents_refuse_for(struct agents *a, struct agent_link *l, const char *why, uint32_t wait_ms) {
    Conclave__Link__Refused refused = CONCLAVE__LINK__REFUSED__INIT;
    refused.reason = (char *)why;
    refused.has_wait_ms = 1;
    refused.wait_ms = wait_ms;
    refuse(a, l, &refused);
}

void agents_send_leader(struct agents *a, struct agent_link *l) {
    Conclave__Link__Leader leader = CONCLAVE__LINK__LEADER__INIT;
    const char *address = NULL;
    leader.term = a->lead->term;
    if (leader_known(a->lead, NULL, &address)) leader.link = (char *)address;
    leader.has_calls = leader.calls = a->lead->current;
    (void)agents_send(a, l->link, LINK_CONTROL, FRAME(LEADER), &leader.base);
}

_Static_assert(CAPABILITY_JOINS_NETWORKS == CONCLAVE__LINK__CAPABILITY__JOINS_NETWORKS, "as in link.proto");
_Static_assert(CAPABILITY_OPENS_LOCAL_PORTS == CONCLAVE__LINK__CAPABILITY__OPENS_LOCAL_PORTS, "as in link.proto");
_Static_assert(CAPABILITY_HOLDS_SECRETS == CONCLAVE__LINK__CAPABILITY__HOLDS_SECRETS, "the state has its number");
_Static_assert(CAPABILITY_PINS_IMAGES == CONCLAVE__LINK__CAPABILITY__PINS_IMAGES &&
                   CAPABILITY_ANY_STOP_SIGNAL == CONCLAVE__LINK__CAPABILITY__ANY_STOP_SIGNAL &&
                   CAPABILITY_CONFINES == CONCLAVE__LINK__CAPABILITY__CONFINES &&
                   CAPABILITY_RUNS_STACKS == CONCLAVE__LINK__CAPABILITY__RUNS_STACKS,
               "the state has the numbers of the link");

/* Without its Attachment, a guest would run in the host's network. */
static bool may_join(const struct state *state, const struct agent_link *l, const struct task *task) {
    const struct version *version = copy_version(state, task);
    if (!version || (!version->parsed->n_networks && !version->parsed->network_of)) return true;
    return (l->capabilities & CAPABILITY_JOINS_NETWORKS) &&
           (!version->parsed->network_of || guest_host(state, version, state_agent(state, task->agent), task->number));
}

/* Returns the version of a task that is a copy now, or NULL. */
static const struct version *version_of(const struct state *state, const struct task *task) {
    const struct slot *slot = state_slot_of_task(state, task->number);
    if (!slot || (task->number != slot->task && task->number != slot->old_task)) return NULL;
    return state_version(state, task->number == slot->task ? slot->version : slot->old_version);
}

/* `version` is NULL unless the task is a copy. */
static uint32_t sockets_denied(const struct state *state, const struct version *version) {
    if (!version) return state_config(state)->level >= SOCKET_FAMILIES_LEVEL ? DENY_SOCKETCALL : 0;
    if (!state_service(state, version->service)->restricts_sockets) return 0;
    return spec_sockets_denied(version->parsed) | DENY_SOCKETCALL;
}

/* Says whether the task's owner may mount every path of a host, and whether it may run as root. */
static void rights_tell(const struct leader *lead, const struct framework *f, const struct task *task,
                        Conclave__Link__Launch *to) {
    if (!access_checked(lead) || strchr(f->principal, ':')) { /* local:USER, of the admin socket */
        to->host_right = to->root_right = true;
    } else if (task->in_slot) { /* The rights were checked when that version was made. */
        const struct version *v = version_of(lead->state, task);
        to->host_right = v && (v->parsed->host || spec_options_need_host(v->parsed));
        to->root_right = v && v->root_right;
    } else if (task->in_batch) {
        const struct batch *batch = batch_of_task(lead->state, task);
        to->host_right = batch->parsed->spec->host || spec_options_need_host(batch->parsed->spec);
        to->root_right = batch->root_right;
    } else {
        const struct principal *owner = state_principal(lead->state, f->principal);
        struct caller caller;
        caller_init(&caller, f->principal, owner ? owner->rights : "");
        to->host_right = caller_may(&caller, RIGHT_HOST);
        to->root_right = caller_runs(&caller, to->role, "root");
    }
    to->has_host_right = to->host_right;
    to->has_root_right = to->root_right;
}

/* Nobody waits for the clients of a job's run. */
static uint64_t drain_ms_of(const struct state *state, const struct task *copy) {
    const struct slot *slot = state_slot_of_task(state, copy->number);
    if (state_service(state, slot->service)->job) return 0;
    uint64_t version = copy->number == slot->old_task ? slot->old_version : slot->version;
    return version_drain_ms(state, state_version(state, version));
}

void agents_list_ask(struct agents *a, struct agent_link *l) {
    Conclave__Link__TaskListWanted wanted = CONCLAVE__LINK__TASK_LIST_WANTED__INIT;
    l->merging = true;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(TASK_LIST_WANTED), &wanted.base);
}

/* An agent without the capability gets no values. It refuses a task that names secrets, as it always did. */
void agents_secrets_send(struct agents *a, struct agent_link *l, const struct task *task, Conclave__Log__LaunchId *id) {
    const struct state *state = a->lead->state;
    struct secret_payload secrets;
    if (!(l->capabilities & CAPABILITY_HOLDS_SECRETS) ||
        !secret_payload_make(state, keyring_keys(a->lead->keyring), task, version_of(state, task), &secrets))
        return;
    /* Without TLS a cluster has no users, and no client sends a token. */
    if (secrets.message.identity && link_identity(l->link))
        secret_payload_token_add(state, keyring_keys(a->lead->keyring), task, &secrets);
    Conclave__Secrets__Parcel message = secrets.message;
    message.launch = id;
    if (message.failure) message.n_items = 0;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(SECRETS), &message.base);
    explicit_bzero(a->out.data, a->out.len);
    secret_payload_done(&secrets);
}

void agents_storage_serve(struct agents *a, struct agent_link *l) {
    if (!l->link || !(l->capabilities & CONCLAVE__LINK__CAPABILITY__GUARDS_STORAGE)) return;
    storage_list_refresh(&a->storage, a->lead->state, access_checked(a->lead), clock_mono_ms());
    if (l->storage_sent == a->storage.hash) return;
    l->storage_sent = a->storage.hash;
    buf_clear(&a->out);
    (void)buf_append(&a->out, a->storage.packed.data, a->storage.packed.len);
    (void)out_send(a, l->link, LINK_BULK, FRAME(STORAGE_SERVERS));
}

/* Reservations are the masters' matter, so an agent of any version gets plain amounts. */
static void launch_send(struct agents *a, struct link *link, const struct task *task,
                        const Conclave__Link__Launch *launch) {
    struct resources taken = task_resources(task), plain = {0};
    bool reserved = resources_have_reserved(&taken);
    if (reserved) resources_map(&taken, RESOURCES_SANDBOX, &plain);
    buf_clear(&a->out);
    if (order_launch_encode(launch, reserved ? &plain : &taken, &a->out) == 0)
        (void)out_send(a, link, LINK_BULK, FRAME(LAUNCH));
    resources_done(&taken);
    resources_done(&plain);
}

_Static_assert(CAPABILITY_MOUNTS_SUBPATHS == CONCLAVE__LINK__CAPABILITY__MOUNTS_SUBPATHS, "as in link.proto");
_Static_assert(CAPABILITY_MOUNTS_STORAGE == CONCLAVE__LINK__CAPABILITY__MOUNTS_STORAGE, "as in link.proto");
_Static_assert(CAPABILITY_GIVES_IDENTITY == CONCLAVE__LINK__CAPABILITY__GIVES_IDENTITY, "as in link.proto");
_Static_assert(CAPABILITY_KEEPS_IMAGES == CONCLAVE__LINK__CAPABILITY__KEEPS_IMAGES, "as in link.proto");

/* A container without routes is checked on its first public port (port_report.h, port_reasons.c). */
static size_t checked_ports(const Conclave__Services__Spec *spec, uint32_t ret[ROUTED_PORTS_MAX]) {
    size_t count = proxy_routed_ports(spec, ret);
    for (size_t i = 0; count == 0 && spec->image && !spec->schedule && i < spec->n_public_ports; i++)
        if (!spec_public_port(spec, i).udp) ret[count++] = spec_public_port(spec, i).inside;
    return count;
}

void agents_send_launch(struct agents *a, const struct task *task) {
    struct agent_link *l = agents_link_of(a, task->agent);
    const struct framework *f = state_framework(a->lead->state, task->framework);
    if (!l || l->merging || !f || obligation_of_task(a->lead->state, task) != OWES_LAUNCH) return;
    struct volume_uses uses;
    volume_uses_make(a->lead->state, task, &uses);
    /* The agent was downgraded after the launch was committed. It would start the task without the check. */
    if (uses.count && !(l->capabilities & CAPABILITY_KEEPS_VOLUMES)) return;
    const struct lock *lock = state_lock_of(a->lead->state, task->number);
    if (lock && !(l->capabilities & CAPABILITY_HOLDS_LEASES)) return;
    const struct version *version = version_of(a->lead->state, task);
    size_t storage_count = version ? version->parsed->n_storage : 0;
    if (storage_count && !(l->capabilities & CAPABILITY_MOUNTS_STORAGE)) return;
    if (task->in_batch && batch_of_task(a->lead->state, task)->identity &&
        !(l->capabilities & CAPABILITY_GIVES_IDENTITY))
        return;
    if (!may_join(a->lead->state, l, task)) return;
    Conclave__Link__Fence fence = agents_fence(a->lead);
    Conclave__Log__LaunchId id = agents_launch_id(task->launch);
    struct bytes info = task->is_executor ? task_view(task) : task_info(task);
    struct arena arena;
    arena_init(&arena, AGENTS_ARENA_MAX);
    if (task->in_batch) info = batch_task_info(a->batch_template, a->lead->state, task);
    if (!volume_mounts_add(a->lead->state, task, &arena, &info)) {
        arena_done(&arena);
        return;
    }
    Conclave__Link__Launch launch = CONCLAVE__LINK__LAUNCH__INIT;
    Conclave__Link__LaunchTask launched = CONCLAVE__LINK__LAUNCH_TASK__INIT, *tasks[] = {&launched};
    launch.fence = &fence;
    launch.launch = &id;
    launch.framework_id = f->id;
    launch.tasks = tasks;
    launch.n_tasks = 1;
    launched.task_id = task->id;
    launched.info.data = info.data;
    launched.info.len = info.len;
    launch.user = f->user;
    launch.volumes = uses.list;
    launch.n_volumes = uses.count;
    launch.role = state_role(a->lead->state, task_role(task))->name;
    launch.framework_name = f->name;
    launch.has_framework_info = f->info.len > 0 && (f->info.len <= FRAMEWORK_INFO_SENT_MAX || task->is_executor);
    launch.framework_info = (ProtobufCBinaryData){.len = f->info.len, .data = f->info.data};
    rights_tell(a->lead, f, task, &launch);
    if (version && version->pins) launch.image_digest = version->digest; /* "": this copy is to look it up */
    char saved[PUSHED_REFERENCE_BYTES];
    if (version) launch.saved_image = saved_image_reference(version_saved_image(a->lead->state, version), saved);
    launch.has_all_networks = launch.all_networks = version && version->parsed->all_networks;
    launch.storage = storage_count ? version->parsed->storage : NULL;
    launch.n_storage = storage_count;
    launch.denied_sockets = sockets_denied(a->lead->state, version);
    launch.has_denied_sockets = launch.denied_sockets != 0;
    uint32_t routed_ports[ROUTED_PORTS_MAX], exposed_ports[ROUTED_PORTS_MAX];
    launch.routed_ports = routed_ports;
    launch.n_routed_ports = version ? checked_ports(version->parsed, routed_ports) : 0;
    launch.has_reports_unopened = launch.reports_unopened = version && spec_reports_unopened(version->parsed);
    launch.exposed_ports = exposed_ports;
    if (launch.reports_unopened)
        launch.n_exposed_ports = spec_exposed_ports(version->parsed, exposed_ports, ROUTED_PORTS_MAX);
    launch.has_lease_ms = lock != NULL;
    launch.lease_ms = lock ? lock->lease_ms : 0;
    launch.has_cpu_binding = launch.cpu_binding = task->in_batch && role_binds_cpus(a->lead->state, launch.role);
    launch.has_drain_ms = task->in_slot;
    launch.drain_ms = task->in_slot ? drain_ms_of(a->lead->state, task) : 0;
    launch.attachment = attachment_of(a->lead->state, task, &arena);
    (void)agents_image_task_note(a, task);
    agents_storage_serve(a, l);
    agents_secrets_send(a, l, task, &id);
    launch_send(a, l->link, task, &launch);
    arena_done(&arena);
    agents_expect(a, l);
    /* The agent answers when it has read all this. The merge then sends the launches that were held back. */
    if (link_backlog(l->link) > LAUNCH_BACKLOG_MAX) agents_list_ask(a, l);
}

void agents_kill_on(struct agents *a, struct agent_link *l, const char *framework_id, const char *task_id,
                    struct launch_id launch, uint64_t grace_ms) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    Conclave__Log__LaunchId id = agents_launch_id(launch);
    Conclave__Link__Kill kill = CONCLAVE__LINK__KILL__INIT;
    kill.fence = &fence;
    kill.launch = &id;
    kill.framework_id = (char *)framework_id;
    kill.task_id = (char *)task_id;
    kill.has_grace_ms = grace_ms != STATE_GRACE_DEFAULT;
    kill.grace_ms = grace_ms;
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    kill.has_max_grace_ms = agent && (agent->has_max_grace || agent->evicted); /* It tells the agent of a drain. */
    kill.max_grace_ms = agent && agent->has_max_grace ? agent->max_grace_ms : UINT64_MAX;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(KILL), &kill.base);
}

void agents_send_kill(struct agents *a, const struct task *task) {
    struct agent_link *l = agents_link_of(a, task->agent);
    const struct framework *f = state_framework(a->lead->state, task->framework);
    if (!l || l->merging || !f || obligation_of_task(a->lead->state, task) != OWES_KILL) return;
    if (agents_copy_awaits_replacement(a->lead->state, task)) return; /* The agent's return repeats the order. */
    agents_kill_on(a, l, f->id, task->id, task->launch, task_kill_grace_ms(task));
}

void agents_ack_on(struct agents *a, struct agent_link *l, const char *framework_id, const char *task_id,
                   struct launch_id launch, const uint8_t uuid[16]) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    Conclave__Log__LaunchId id = agents_launch_id(launch);
    Conclave__Link__Ack ack = CONCLAVE__LINK__ACK__INIT;
    ack.fence = &fence;
    ack.framework_id = (char *)framework_id;
    ack.task_id = (char *)task_id;
    ack.launch = &id;
    ack.uuid.data = (uint8_t *)uuid;
    ack.uuid.len = 16;
    buf_clear(&a->out);
    if (order_ack_encode(&ack, &a->out) == 0) (void)out_send(a, l->link, LINK_BULK, FRAME(ACK));
}

void agents_send_ack(struct agents *a, uint32_t agent, const char *framework_id, const char *task_id,
                     struct launch_id launch, const uint8_t uuid[16]) {
    struct agent_link *l = agents_link_of(a, agent);
    if (l) agents_ack_on(a, l, framework_id, task_id, launch, uuid);
}

void agents_send_message(struct agents *a, uint32_t agent, const Conclave__Link__ExecutorMessage *message) {
    struct agent_link *l = agents_link_of(a, agent);
    if (l && link_backlog(l->link) <= EXECUTOR_MESSAGE_MAX)
        (void)agents_send(a, l->link, LINK_BULK, FRAME(EXECUTOR_MESSAGE), &message->base);
}
