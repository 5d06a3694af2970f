/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/global.h"
#include "scheduler/reader/services/copy_rows.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/port_report.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/services/status_labels.h"
#include "scheduler/state/services/unchecked.h"
#include "scheduler/state/volumes/volumes.h"
#include "wire/resources_mesos.h"
#include "wire/resources_need.h"
#include "wire/task_view.h"
#include "wire/task_labels.h"

#define ROW_ARENA_MAX (4u << 20)

bool whereabouts_find(const struct state *state, const struct slot *slot, const struct task *task,
                      struct whereabouts *ret) {
    if (!task) return false;
    *ret = (struct whereabouts){
        .task = task,
        .network_address = copy_address(state, task->number),
        .agent = state_agent(state, task->agent),
        .version = state_version(state, task->number == slot->old_task ? slot->old_version : slot->version)};
    struct resources taken = task_resources(task);
    (void)address_split(ret->agent->http, ret->address);
    ret->port_count = resources_mesos_ports_of(&taken, ret->numbers, ret->version->parsed->n_port_names);
    ret->port_count = spec_ports_order(ret->version->parsed, ret->numbers, ret->port_count);
    resources_done(&taken);
    return true;
}

const char *whereabouts_protocol(const struct whereabouts *at, size_t port) {
    const char *slash = strchr(at->version->parsed->port_names[port], '/');
    return slash ? slash + 1 : "tcp";
}

void member_ipv4(struct json_writer *w, const char *key, uint32_t address) {
    char text[IPV4_TEXT_BYTES];
    (void)snprintf(text, sizeof text, IPV4_FORMAT, IPV4_PARTS(address));
    member_string(w, key, text);
}

/* A machine prefers its own copies, so a public port there leads to one of them. */
static void public_ports_write(struct json_writer *w, const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec_public_port_count(spec) && i < SPEC_PORTS_MAX; i++) {
        const struct public_port port = spec_public_port(spec, i);
        if (port.address) continue;
        json_begin_object(w);
        member_string(w, "name",
                      port.local ? spec_port(spec, i - spec->n_public_ports).name
                                 : strrchr(spec->public_ports[i], ':') + 1);
        member_u64(w, "port", port.port);
        member_string(w, "protocol", port.udp ? "udp" : "tcp");
        if (!port.local) member_bool(w, "published", true);
        json_end_object(w);
    }
}

void whereabouts_write(struct json_writer *w, const struct whereabouts *at) {
    member_string(w, "address", at->address);
    member_array(w, RESOURCES_PORTS_KEY);
    for (size_t i = 0; i < at->port_count; i++) {
        json_begin_object(w);
        member_string(w, "name", spec_port(at->version->parsed, i).name);
        member_u64(w, "port", at->numbers[i]);
        member_string(w, "protocol", whereabouts_protocol(at, i));
        json_end_object(w);
    }
    public_ports_write(w, at->version->parsed);
    json_end_array(w);
    if (at->network_address) member_ipv4(w, "network_address", at->network_address);
}

void run_write(struct json_writer *w, const char *key, const struct slot *run) {
    member_object(w, key);
    member_string(w, "label", run->label);
    member_string(w, "result",
                  run->result != SLOT_OPEN ? slot_result_name(run->result)
                  : run->task              ? "running"
                                           : "waiting");
    member_u64(w, "due_wall_ms", run->due * 1000);
    member_bool(w, "late", run->late);
    if (run->missed) {
        member_u64(w, "missed", run->missed);
        member_u64(w, "missed_from_wall_ms", run->missed_from * 1000);
    }
    json_end_object(w);
}

static void task_members(struct json_writer *w, const struct state *state, const struct task *task) {
    const struct agent *agent = state_agent(state, task->agent);
    member_string(w, "task", task->id);
    member_string(w, "state", task_state_name(task->state));
    member_u64(w, "started_wall_ms", task->started_wall_ms ? task->started_wall_ms : task->created_wall_ms);
    if (!agent) return;
    member_string(w, "agent", agent->id);
    member_string(w, "host", agent->hostname);
}

static bool outdated_label_valid(const char *value) {
    return strlen(value) < OUTDATED_VOLUMES_BYTES;
}

/* The report of an ended task does not apply to a volume that has been renewed since. */
static bool volume_is_same(const struct state *state, const struct version *version, const struct task *task,
                           const char *name) {
    const struct agent *agent = state_agent(state, task->agent);
    const char *role = service_role(state, state_service(state, version->service));
    const struct volume *volume = agent ? state_volume_at(state, role, name, agent->uuid) : NULL;
    return volume && volume_current(volume) && volume->created_wall_ms <= task->created_wall_ms;
}

/* Lists only anonymous volumes, because a named volume is meant to outlive its image. */
static void outdated_volumes_write(struct json_writer *w, const struct state *state, const struct version *version,
                                   const struct task *task) {
    const Conclave__Services__Spec *spec = version->parsed;
    char pairs[OUTDATED_VOLUMES_BYTES], anonymous[VOLUME_NAME_MAX + 1];
    if (!spec->stack || !spec->stack_service || !version->policy.mount_count) return;
    if (!label_reported(state, task, LABEL_OUTDATED_VOLUMES, outdated_label_valid, pairs)) return;
    member_array(w, "outdated_volumes");
    for (char *rest = pairs; rest;) {
        const char *name = strsep(&rest, ":"), *target = strsep(&rest, ":");
        if (!target || *target != '/') break;
        spec_anonymous_volume(spec->stack, spec->stack_service, target, strlen(target), anonymous);
        if (!strcmp(name, anonymous) && volume_is_same(state, version, task, name)) json_string(w, target);
    }
    json_end_array(w);
}

static void end_write(struct json_writer *w, const struct view *view, const struct version *version,
                      const struct task *task) {
    struct arena arena;
    arena_init(&arena, ROW_ARENA_MAX);
    const Mesos__V1__TaskStatus *status = event_status(view->state, task, false, &arena);
    const char *message = status ? status->message : NULL;
    if (task->state == TASK_LOST && task->latest_state == TASK_FINISHED)
        message = "The task was considered lost while its machine was unreachable, but it ran to completion";
    json_begin_object(w);
    task_members(w, view->state, task);
    member_string(w, "message", message ? message : "");
    member_u64(w, "ended_wall_ms", task->changed_wall_ms);
    int exit_status = status ? task_exit_status(status) : -1;
    /* Agents do not label status 0, so a command that was stopped and has no label has exited cleanly. */
    if (status && exit_status < 0 && task->state == TASK_KILLED && task->started_wall_ms) exit_status = 0;
    if (exit_status >= 0) member_u64(w, "exit_status", (uint64_t)exit_status);
    if (!task->started_wall_ms) member_bool(w, "never_ran", true);
    outdated_volumes_write(w, view->state, version, task);
    json_end_object(w);
    arena_done(&arena);
}

static void progress_write(struct json_writer *w, const struct view *view, const struct task *task) {
    struct arena arena;
    arena_init(&arena, ROW_ARENA_MAX);
    const char *message = view_task_message(view, task, &arena);
    if (message && *message) member_string(w, "progress", message);
    arena_done(&arena);
}

static const char *copy_status(const struct state *state, const struct slot *slot, const struct task *task, bool old) {
    bool wanted = slot_wanted(state_service(state, slot->service), slot);
    enum slot_phase phase = slot_copy_phase(slot);
    if (slot_is_withheld(state, slot)) return slot_result_name(SLOT_FINISHED);
    if (!task && phase == SLOT_ENDED) return slot_result_name(slot->result);
    if (!task) return !wanted ? "stopped" : slot->failures || slot->not_before_ms ? "restarting" : "waiting";
    bool leaves = old ? phase_old_leaves(slot_phase(slot)) : phase == SLOT_LEAVING;
    if ((!wanted && slot_endpoint(state, slot) != task) || task->kill_wanted || leaves || task->state == TASK_KILLING)
        return "stopping";
    if (task->state == TASK_UNREACHABLE) return "unreachable";
    if (task->has_healthy && !task->healthy) return "unhealthy";
    return slot_copy_ready(state, slot, old) ? "running" : "starting";
}

static void lock_write(struct json_writer *w, const struct state *state, const struct slot *slot,
                       const struct task *task) {
    const struct lock *lock = slot_lock(state, slot);
    if (lock && !slot->task && !slot->old_task && slot->result == SLOT_OPEN)
        member_string(w, "awaits_lease_on", lock->machine);
    if (lock && task && task->number == lock->number) member_u64(w, "fence", task->launch.index);
}

static void copy_write(struct json_writer *w, const struct view *view, const struct slot *slot, bool old) {
    const struct state *state = view->state;
    const struct service *service = state_service(state, slot->service);
    const struct task *task = state_task(state, old ? slot->old_task : slot->task), *end = slot_end(state, slot, 0);
    struct whereabouts at;
    json_begin_object(w);
    member_string(w, "service", service->name);
    member_u64(w, "slot", slot->index);
    const struct version *version = state_version(state, old ? slot->old_version : slot->version);
    member_u64(w, "version", version->ordinal);
    if (*version->digest) member_string(w, "digest", version->digest);
    member_string(w, "status", copy_status(state, slot, task, old));
    member_bool(w, "ready", task && slot_endpoint(state, slot) == task);
    member_u64(w, "failures", old || slot_is_withheld(view->state, slot) ? 0 : slot->failures);
    if (task || end) task_members(w, state, task ? task : end);
    if (task || end) outdated_volumes_write(w, state, version, task ? task : end);
    if (task && task->has_healthy) member_bool(w, "healthy", task->healthy);
    if (copy_passes_image_check(state, version, task)) member_bool(w, "image_check", true);
    uint16_t unopened =
        task && spec_reports_unopened(version->parsed) ? copy_port_report(state, task).numbers[PORT_UNOPENED] : 0;
    if (unopened) member_u64(w, "unopened_port", unopened);
    if (whereabouts_find(state, slot, task, &at)) {
        whereabouts_write(w, &at);
    } else {
        member_array(w, RESOURCES_PORTS_KEY);
        json_end_array(w);
    }
    if (!task && slot->not_before_ms && slot_outcome(view->state, slot) == SLOT_OPEN && slot_wanted(service, slot))
        member_u64(w, "next_try_ms", view_ms_until(view, slot->not_before_ms));
    if (task && view_agent_silent(view, task->agent)) member_bool(w, "silent", true);
    if (old) member_bool(w, "old", true);
    lock_write(w, state, slot, task);
    if (task && task->state == TASK_STARTING) progress_write(w, view, task);
    member_array(w, "ends");
    for (unsigned i = 0; !old && (end = slot_end(state, slot, i)); i++)
        end_write(w, view, version, end);
    json_end_array(w);
    if (service->job) run_write(w, "run", slot);
    json_end_object(w);
}

void copies_write(struct json_writer *w, const struct view *view, const struct service *service, struct page *page) {
    const struct slot *(*next)(const struct service *, const struct slot *) =
        service->job ? service_slot_before : service_slot_after;
    for (const struct slot *slot = NULL; view_goes_on(view, w) && (slot = next(service, slot));) {
        if ((!slot->task && slot_is_spare(view->state, slot)) || !page_takes(page)) continue;
        copy_write(w, view, slot, false);
        if (slot->old_task) copy_write(w, view, slot, true);
    }
}

#define COMMAND_BYTES 200

void spec_command_write(struct json_writer *w, const Conclave__Services__Spec *spec) {
    char text[COMMAND_BYTES];
    size_t len = (size_t)snprintf(text, sizeof text, "%s%s%s", spec->image ? spec->image : "",
                                  spec->image && spec->command ? " " : "", spec->command ? spec->command : "");
    for (size_t i = 0; i < spec->n_arguments && len < sizeof text; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%s", len ? " " : "", spec->arguments[i]);
    for (char *at = text; (at = strpbrk(at, "\n\t"));)
        *at = ' ';
    member_string(w, "command", text);
}
