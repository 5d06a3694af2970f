/* SPDX-License-Identifier: Apache-2.0
 * Sets and removes the backup target, and reveals its recovery key.
 *
 * A target enters the log only after the leader has opened it, so a wrong key or credential replaces nothing. An agent
 * that cannot use the target is reported, but does not keep the rest of the cluster from being backed up. */
#include <openssl/sha.h>
#include <string.h>

#include "backup/key.h"
#include "backup/retention.h"
#include "backup/target.h"
#include "base/check.h"
#include "conclave/backup_api.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/backups/backups.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/points/lost_volumes.h"
#include "scheduler/reader/backups/backup_rows.h"

#define KEEP_LAST_DEFAULT 24 /* a day of hourly backups */
#define HOSTS_LISTED_MAX  20 /* The response is stored with the idempotency key. */

typedef Conclave__BackupApi__Setup Setup;
typedef Conclave__BackupApi__HostCheck HostCheck;

struct wanted_target { /* must not be moved */
    Conclave__Log__BackupTargetSet command;
    Conclave__Log__BackupSecrets secrets;
    Conclave__Backup__Retention retention;
    struct backup_url url;
    char key[BACKUP_KEY_BYTES];
};

struct check_report { /* likewise */
    Conclave__BackupApi__SetupResult message;
    HostCheck hosts[HOSTS_LISTED_MAX], *list[HOSTS_LISTED_MAX];
};

static Conclave__Backup__Retention retention_merge(const struct backup_target *current,
                                                   const Conclave__Backup__Retention *given) {
    Conclave__Backup__Retention merged = CONCLAVE__BACKUP__RETENTION__INIT;
    merged.has_last = merged.has_daily = merged.has_weekly = merged.has_monthly = true;
    merged.last = KEEP_LAST_DEFAULT;
    if (current) merged = backup_target_retention(current);
    if (!given) return merged;
    if (given->has_last) merged.last = given->last;
    if (given->has_daily) merged.daily = given->daily;
    if (given->has_weekly) merged.weekly = given->weekly;
    if (given->has_monthly) merged.monthly = given->monthly;
    return merged;
}

static int settings_merge(const struct backup_target *current, const Setup *body, struct wanted_target *ret,
                          struct err *err) {
    Conclave__Log__BackupTargetSet *command = &ret->command;
    conclave__log__backup_target_set__init(command);
    if (current) {
        command->url = current->url;
        command->schedule = current->schedule;
        command->append_only = current->append_only;
        command->pulled_images = current->pulled_images;
    }
    if (body->url) command->url = body->url;
    if (body->schedule) command->schedule = body->schedule;
    if (body->has_append_only) command->append_only = body->append_only;
    if (body->has_pulled_images) command->pulled_images = body->pulled_images;
    if (!command->url) return err_set(err, ERR_INVALID, "url: required, because the cluster has no backup target");
    int rc = backup_url_parse(command->url, &ret->url, err);
    if (rc) return rc;
    command->url = ret->url.text;
    command->has_append_only = command->append_only;
    command->has_pulled_images = command->pulled_images;
    ret->retention = retention_merge(current, body->retention);
    command->retention = &ret->retention;
    return backup_settings_check(command, err);
}

/* A request with a URL never gets the stored credentials, so that they cannot be sent to another server. */
static int secrets_merge(const struct call *call, const Setup *body, struct wanted_target *ret, struct err *err) {
    const struct backup_target *current = state_backup_target(call->lead->state);
    bool replaces_credentials = body->url || body->credentials;
    conclave__log__backup_secrets__init(&ret->secrets);
    if (current && !(body->key && replaces_credentials)) {
        Conclave__Log__BackupSecrets *stored = NULL;
        int rc = backup_secrets_open(keyring_keys(call->lead->keyring), current, call->arena, &stored, err);
        if (rc) return rc;
        ret->secrets = *stored;
    }
    if (replaces_credentials) ret->secrets.credentials = body->credentials;
    const char *key = body->key ? body->key : ret->secrets.key;
    if (!key) key = backup_reserved_key(keyring_keys(call->lead->keyring), call->lead->state, call->arena);
    int rc = key ? backup_key_parse(key, ret->key, err) : 0;
    if (rc) return rc;
    ret->secrets.key = key ? ret->key : NULL;
    return backup_target_check(ret->command.url, ret->secrets.credentials, err);
}

/* The key enters the log before any repository uses it, so that a setup can be repeated after any interruption. */
static int key_reserve(const struct call *call, const struct key *sealer, struct wanted_target *wanted,
                       struct err *err) {
    Conclave__Log__BackupSecrets secrets = CONCLAVE__LOG__BACKUP_SECRETS__INIT;
    Conclave__Log__BackupTargetSet *sealed = &wanted->command;
    secrets.key = wanted->key;
    int rc = backup_key_generate(wanted->key, err);
    if (rc == 0) rc = backup_secrets_seal(sealer, &secrets, call->arena, sealed, err);
    if (rc) return rc;
    rc = leader_propose(call->lead, NULL,
                        COMMAND(backup_key_reserve, .key_id = sealed->key_id, .sealed = sealed->sealed), NULL, NULL);
    return rc ? err_set(err, rc, "the masters cannot store a recovery key now: see conclave status") : 0;
}

static bool entries_contain(Conclave__Backup__Entry *const *entries, size_t count,
                            const Conclave__Backup__Entry *entry) {
    for (size_t i = 0; i < count; i++)
        if (entries[i] == entry) return true;
    return false;
}

/* Counts the backups at the target that the wanted settings would delete, and the current ones would not. */
static int expiry_report(const struct call *call, const struct wanted_target *wanted, const struct backup_check *check,
                         Conclave__BackupApi__SetupResult *out, struct err *err) {
    const struct backup_target *current = state_backup_target(call->lead->state);
    size_t count = check->entry_count;
    if (wanted->command.append_only || count == 0) return 0;
    Conclave__Backup__Entry **before = arena_alloc(call->arena, 2 * count * sizeof(void *));
    if (!before) return err_set(err, ERR_NOMEM, "out of memory");
    Conclave__Backup__Entry **after = before + count;
    for (size_t i = 0; i < count; i++)
        before[i] = after[i] = &check->entries[i];
    const size_t kept = backup_retention_select(&wanted->retention, after, count);
    if (current && !current->append_only && !strcmp(current->url, wanted->command.url)) {
        const Conclave__Backup__Retention retention = backup_target_retention(current);
        count = backup_retention_select(&retention, before, count);
    }
    for (size_t i = 0; i < count; i++) {
        if (entries_contain(after, kept, before[i])) continue;
        out->has_expiring_backups = out->has_oldest_expiring_wall_ms = true;
        out->expiring_backups++;
        out->oldest_expiring_wall_ms = before[i]->wall_ms;
    }
    return 0;
}

static bool host_has_passed(const struct backup_host_check *host) {
    return host->done && !host->skipped && !host->failure;
}

static const char *host_state(const struct backup_host_check *host) {
    if (host->skipped) return "skipped";
    if (!host->done) return "checking";
    return host->failure ? "failed" : "ok";
}

static void report_fill(const struct backup_check *check, struct check_report *ret) {
    Conclave__BackupApi__SetupResult *out = &ret->message;
    conclave__backup_api__setup_result__init(out);
    out->state = (char *)"checking";
    out->hosts = ret->list;
    out->has_agents = out->has_agents_passed = out->has_followers = out->has_followers_passed = true;
    out->has_created = out->created = check->created;
    out->has_locks_denied = out->locks_denied = check->locks_denied;
    for (size_t i = 0; i < check->host_count; i++) {
        struct backup_host_check *host = &check->hosts[i];
        out->agents += host->agent != 0;
        out->followers += host->follower != 0;
        if (i > 0 && host_has_passed(host)) {
            out->agents_passed += host->agent != 0;
            out->followers_passed += host->follower != 0;
            continue;
        }
        if (out->n_hosts == HOSTS_LISTED_MAX) continue;
        HostCheck *row = &ret->hosts[out->n_hosts];
        conclave__backup_api__host_check__init(row);
        row->host = host->host;
        row->process = (char *)(host->agent ? "agent" : "master");
        row->state = (char *)host_state(host);
        row->error = *host->error ? host->error : NULL;
        row->has_failure = host->failure != 0;
        row->failure = (Conclave__Backup__Failure)host->failure;
        row->restic_version = *host->restic_version ? host->restic_version : NULL;
        out->hosts[out->n_hosts++] = row;
    }
}

/* The ID covers the whole request and the key, so that a client that reuses its attempt number cannot skip the
 * check. */
static uint64_t check_id(const struct call *call, const char *key) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    uint64_t id;
    CHECK(SHA256((const uint8_t *)call->request->body, call->request->body_len, digest));
    memcpy(&id, digest, sizeof id);
    CHECK(SHA256((const uint8_t *)key, strlen(key), digest));
    return (id ^ load_u64(digest)) | 1; /* never 0 */
}

static int ownership_claim(const struct call *call, const Setup *body, const struct backup_check *check,
                           struct wanted_target *wanted, struct err *err) {
    const struct backup_target *current = state_backup_target(call->lead->state);
    const bool is_current = current && !strcmp(current->url, wanted->command.url);
    const uint32_t own = is_current ? backups_incarnation(call->lead->state) : state_incarnation(call->lead->state);
    const uint64_t highest = check->entry_count ? check->entries[0].incarnation : 0;
    if (highest <= own) return 0;
    if (!body->take_over || highest >= UINT32_MAX)
        return err_set(err, ERR_EXISTS,
                       "a cluster that was restored from these backups has taken over the target: choose another URL, "
                       "or shut that cluster down and pass --take-over");
    wanted->command.has_incarnation = true;
    wanted->command.incarnation = (uint32_t)highest + 1;
    return 0;
}

/* Responds to the call unless it returns an error. */
static int setup_advance(const struct call *call, const Setup *body, struct wanted_target *wanted, struct err *err) {
    const struct backup_check *check = NULL;
    const struct key *sealer = NULL;
    struct check_report report;
    int rc = keyring_sealer(call->lead->keyring, &sealer, err);
    if (rc && rc != ERR_BUSY) return rc;
    bool can_seal = rc == 0; /* A new sealing key reaches the other masters while the client polls. */
    if (!wanted->secrets.key) {
        rc = can_seal ? key_reserve(call, sealer, wanted, err) : 0;
        report_fill(&(struct backup_check){0}, &report);
        if (rc == 0) reply_message(call->x, &report.message.base);
        return rc;
    }
    rc = backups_check(call->parts->backups, check_id(call, wanted->key), wanted->command.url, &wanted->secrets, &check,
                       err);
    if (rc) return rc;
    report_fill(check, &report);
    bool has_failed = check->done && !host_has_passed(&check->hosts[0]);
    if (has_failed) report.message.state = (char *)"failed";
    rc = check->done && !has_failed ? expiry_report(call, wanted, check, &report.message, err) : 0;
    if (rc == 0 && check->done && !has_failed) rc = ownership_claim(call, body, check, wanted, err);
    if (rc) return rc;
    bool is_unconfirmed = report.message.expiring_backups && !body->delete_expired;
    if (is_unconfirmed) report.message.state = (char *)"unconfirmed";
    if (has_failed || is_unconfirmed || !check->done || !can_seal) {
        reply_message(call->x, &report.message.base);
        return 0;
    }
    rc = backup_secrets_seal(sealer, &wanted->secrets, call->arena, &wanted->command, err);
    if (rc) return rc;
    wanted->command.has_created = wanted->command.created = check->created;
    report.message.state = (char *)"done";
    call_propose(call, COMMAND_OF(backup_target_set, &wanted->command), &report.message.base);
    return 0;
}

void serve_set_backup_target(struct call *call) {
    struct wanted_target wanted;
    struct err err = {0};
    const Setup *body = call_body(call, &err);
    if (!body || !body->attempt) { /* The parser's own message might quote a secret. */
        call_reply_text(call, err.code == ERR_LIMIT ? 413 : 400,
                        "The body must be a conclave.backup_api.Setup of at most 128 KiB, with a nonzero 'attempt'");
        return;
    }
    int rc = settings_merge(state_backup_target(call->lead->state), body, &wanted, &err);
    if (rc == 0) rc = secrets_merge(call, body, &wanted, &err);
    if (rc == 0) rc = setup_advance(call, body, &wanted, &err);
    if (rc) call_reply_text(call, rc == ERR_INVALID ? 400 : 409, err.text);
    explicit_bzero(wanted.key, sizeof wanted.key);
}

/* Only the state knows which backups belong to the restored one, and disabling backups drops those records. */
void serve_delete_backup_target(struct call *call) {
    const struct state *state = call->lead->state;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!volume_is_presumed_lost(state, v) || !volume_backup(state, v)) continue;
        call_reply_format(call, 409,
                          "Volume %.100s has not been restored yet: first run conclave backup restore --missing, or "
                          "give up its data with conclave volume %s",
                          v->name, volume_persistent(v) ? "rm" : "abandon");
        return;
    }
    call_propose(call, COMMAND(backup_target_remove, ), NULL);
}

/* This is a POST, so that the key never appears in a cache or in a tool that collects all reads. The response waits for
 * the audit entry. */
void serve_reveal_recovery_key(struct call *call) {
    const struct backup_target *target = state_backup_target(call->lead->state);
    Conclave__Log__BackupSecrets *secrets = NULL;
    struct err err;
    if (!target) {
        call_reply_text(call, 409, BACKUPS_OFF_TEXT);
        return;
    }
    if (backup_secrets_open(keyring_keys(call->lead->keyring), target, call->arena, &secrets, &err)) {
        call_reply_text(call, 409, err.text);
        return;
    }
    call_propose_with(call, COMMAND(backup_key_reveal, ), (struct proposal_options){.token = secrets->key});
    explicit_bzero(secrets->key, strlen(secrets->key));
}
