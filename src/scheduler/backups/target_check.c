/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/target_check.h"

#include <stdio.h>
#include <string.h>

#include "backup/manifest.h"
#include "backup/target.h"
#include "backup/worker.h"
#include "base/clock.h"
#include "base/hex.h"
#include "scheduler/backups/follower_probe.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/master_info.h"
#include "wire/utf8.h"

#define CHECK_ARENA_MAX  (128u << 20)
#define INIT_TIMEOUT_MS  180000
#define PROBE_TIMEOUT_MS 60000
#define ABANDONED_MS     5000   /* without a poll, after which another check may replace this one */
#define FORGOTTEN_MS     120000 /* likewise, after which it is cancelled */
#define FOLLOWER_POLL_MS 500
#define PROBES_MAX       32 /* at one time */
#define LOCKS_DENIED                                                                                                   \
    "the bucket denies the deletion of lock files, which restic needs even with --append-only; allow deletions in "    \
    "the locks directory of each repository"

void target_check_init(struct target_check *check, struct backup_context *context) {
    *check = (struct target_check){.context = context};
    arena_init(&check->arena, CHECK_ARENA_MAX);
}

void target_check_clear(struct target_check *check) {
    backup_worker_stop(check->worker);
    arena_done(&check->arena);
    target_check_init(check, check->context);
}

/* Both texts may be NULL. */
static void host_finish(struct backup_host_check *host, uint32_t failure, const char *error, const char *version) {
    host->done = true;
    host->failure = failure;
    (void)snprintf(host->error, sizeof host->error, "%s", error ? error : "");
    (void)snprintf(host->restic_version, sizeof host->restic_version, "%s", version ? version : "");
    (void)utf8_repair(host->error);
    (void)utf8_repair(host->restic_version);
}

/* ---- the leader ---- */

const char *target_ownership_fault(const struct state *state, const Conclave__Backup__Result *result) {
    char cluster[33];
    hex16_text(state_cluster_id(state), cluster);
    for (size_t i = 0; i < result->n_entries; i++) {
        if (strcmp(result->entries[i]->cluster, cluster) != 0)
            return "the target has the backups of another cluster: choose another URL, or restore that cluster with "
                   "conclave init --restore";
    }
    return NULL;
}

static bool entries_keep(struct target_check *check, const Conclave__Backup__Result *result) {
    Conclave__Backup__Entry *entries = arena_alloc(&check->arena, (result->n_entries + 1) * sizeof *entries);
    if (!entries) return false;
    for (size_t i = 0; i < result->n_entries; i++)
        entries[i] = (Conclave__Backup__Entry){.incarnation = result->entries[i]->incarnation,
                                               .wall_ms = result->entries[i]->wall_ms};
    check->result.entries = entries;
    check->result.entry_count = result->n_entries;
    return true;
}

static void on_initialized(void *ctx, const Conclave__Backup__Result *result) {
    struct target_check *check = ctx;
    const struct state *state = check->context->lead->state;
    const char *fault = target_ownership_fault(state, result);
    struct backup_host_check *leader = &check->result.hosts[0];
    check->worker = NULL;
    if (result->has_failure)
        host_finish(leader, result->failure, result->error, result->restic_version);
    else if (!entries_keep(check, result))
        host_finish(leader, BACKUP_WORK_FAILURE(OTHER), "out of memory", NULL);
    else if (!fault && result->locks_denied) /* The settings of the current target can always be changed. */
        host_finish(leader, check->is_current ? 0 : BACKUP_WORK_FAILURE(CREDENTIALS), LOCKS_DENIED,
                    result->restic_version);
    else
        host_finish(leader, fault ? BACKUP_WORK_FAILURE(SUPERSEDED) : 0, fault, result->restic_version);
    check->result.locks_denied = result->locks_denied;
    /* An earlier attempt of this setup may have created the repository. */
    check->result.created = result->created || (check->expects_backups && !result->n_entries);
    if (leader->failure) check->result.host_count = 1;
}

static void followers_add(const struct leader *lead, struct backup_check *result) {
    struct replica_status status;
    replica_status(lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count; i++) {
        if (status.peers[i].id == status.node_id) continue;
        struct backup_host_check *host = &result->hosts[result->host_count++];
        host->follower = status.peers[i].id;
        (void)address_split(status.peers[i].address, host->host);
        host->skipped = !status.peers[i].connected;
        if (host->skipped) host_finish(host, 0, "the master is not connected", NULL);
    }
}

static bool hosts_list(struct target_check *check) {
    const struct leader *lead = check->context->lead;
    size_t count = 1 + REPLICA_MEMBERS_MAX;
    for (const struct agent *a = NULL; (a = state_agent_next(lead->state, a ? a->number : 0));)
        count += !agent_given_up(a);
    struct backup_host_check *host = arena_alloc(&check->arena, count * sizeof *host);
    check->probed_ms = arena_alloc(&check->arena, count * sizeof *check->probed_ms);
    if (!host || !check->probed_ms) return false;
    memset(host, 0, count * sizeof *host);
    memset(check->probed_ms, 0, count * sizeof *check->probed_ms);
    check->result = (struct backup_check){.hosts = host, .host_count = 1};
    (void)snprintf(host->host, sizeof host->host, "%s", lead->config->hostname);
    followers_add(lead, &check->result);
    for (const struct agent *a = NULL; (a = state_agent_next(lead->state, a ? a->number : 0));) {
        if (agent_given_up(a)) continue;
        host = &check->result.hosts[check->result.host_count++];
        host->agent = a->number;
        (void)snprintf(host->host, sizeof host->host, "%s", a->hostname);
    }
    return true;
}

/* The copy outlives the request. It is for agents, which never get the password of the cluster repository. */
static bool probe_repository_keep(struct target_check *check, Conclave__Backup__Repository repository) {
    repository.password = NULL;
    check->repository = backup_message_copy(&repository.base, &check->arena);
    return check->repository != NULL;
}

static int check_start(struct target_check *check, const char *url, const Conclave__Log__BackupSecrets *secrets,
                       struct err *err) {
    const struct state *state = check->context->lead->state;
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    const struct backup_worker_options options = {.request = &request,
                                                  .deadline_ms = clock_boot_ms() + INIT_TIMEOUT_MS,
                                                  .on_result = on_initialized,
                                                  .ctx = check};
    if (state_is_rehearsal(state)) return err_set(err, ERR_INVALID, "%s", backups_suspension(state));
    int rc = backup_target_check(url, secrets->credentials, err);
    if (rc) return rc;
    check->expects_backups = cluster_backup_after(state, NULL) != NULL;
    /* The current target may only be unmounted, so it is never created again. */
    const struct backup_target *current = state_backup_target(state);
    check->is_current = current && !strcmp(current->url, url) && !check->has_new_key;
    request.operation = check->is_current ? WORKER_OPERATION(LIST) : WORKER_OPERATION(INIT);
    request.has_check_locks = request.check_locks = true;
    request.repository = backup_repository_make(url, secrets, CLUSTER_REPOSITORY, &check->arena);
    if (!request.repository || !probe_repository_keep(check, *request.repository) || !hosts_list(check))
        return err_set(err, ERR_NOMEM, "out of memory");
    return backup_worker_start(check->context->parts->loop, &options, &check->worker, err);
}

int target_check_poll(struct target_check *check, uint64_t id, const char *url,
                      const Conclave__Log__BackupSecrets *secrets, const struct backup_check **ret, struct err *err) {
    const uint64_t now_ms = clock_mono_ms();
    if (!id) return err_set(err, ERR_INVALID, "the ID of the check must not be 0");
    if (id != check->id) {
        if (check->id && !check->result.done && now_ms < check->polled_ms + ABANDONED_MS)
            return err_set(err, ERR_BUSY, "another backup setup is in progress: try again shortly");
        target_check_clear(check);
        check->has_new_key = !url;
        int rc = check_start(check, url ? url : state_backup_target(check->context->lead->state)->url, secrets, err);
        if (rc) return rc;
        check->id = id;
    }
    check->polled_ms = now_ms;
    *ret = &check->result;
    return 0;
}

/* ---- followers and agents ---- */

static bool probe_fill(void *ctx, struct arena *arena, Conclave__BackupLink__Order *order) {
    const struct target_check *check = ctx;
    (void)arena;
    order->kind = ORDER_KIND(PROBE);
    order->repository = check->repository;
    return true;
}

static void followers_ask(struct target_check *check, uint64_t now_ms) {
    Conclave__BackupLink__Order order = CONCLAVE__BACKUP_LINK__ORDER__INIT;
    if (now_ms < check->followers_due_ms) return;
    check->followers_due_ms = now_ms + FOLLOWER_POLL_MS;
    order.id = check->id;
    (void)probe_fill(check, NULL, &order);
    for (size_t i = 1; i < check->result.host_count && check->result.hosts[i].follower; i++)
        if (!check->result.hosts[i].done)
            probe_note_send(check->context->lead, check->result.hosts[i].follower, PROBE_ORDER_MARK, &order.base);
}

void target_check_assign(struct target_check *check, uint64_t now_ms, struct assignments *ret) {
    struct agents *agents = check->context->parts->agents;
    unsigned running = 0;
    if (check->id && now_ms >= check->polled_ms + FORGOTTEN_MS) target_check_clear(check);
    if (!check->id || check->worker || check->result.done) return;
    followers_ask(check, now_ms);
    for (size_t i = 1; i < check->result.host_count && running < PROBES_MAX; i++) {
        struct backup_host_check *host = &check->result.hosts[i];
        if (host->done) continue;
        if (!check->probed_ms[i]) check->probed_ms[i] = now_ms;
        if (host->agent && !agents_can_back_up(agents, host->agent)) {
            host->skipped = true;
            host_finish(host, 0,
                        agents_here(agents, host->agent) ? "the agent does not support backups: upgrade it"
                                                         : "the agent is not connected",
                        NULL);
        } else if (now_ms >= check->probed_ms[i] + PROBE_TIMEOUT_MS) {
            host_finish(host, BACKUP_WORK_FAILURE(OTHER), "it did not report a result: check its log", NULL);
        } else {
            if (host->agent) assignments_add(ret, (struct assignment){host->agent, check->id, probe_fill, check});
            running++;
        }
    }
    check->result.done = running == 0;
}

void target_check_status(struct target_check *check, uint32_t agent, uint64_t follower,
                         const Conclave__BackupLink__Status *status) {
    if (!check->id || status->id != check->id || status->state == ORDER_STATE(RUNNING)) return;
    for (size_t i = 1; i < check->result.host_count; i++) {
        struct backup_host_check *host = &check->result.hosts[i];
        if (host->agent == agent && host->follower == follower && !host->done)
            host_finish(host, backups_status_failure(status), status->error, status->restic_version);
    }
}
