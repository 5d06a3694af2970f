/* SPDX-License-Identifier: Apache-2.0
 * conclave backup setup, key and disable.
 *
 * The masters generate the recovery key. The client asks for it separately, so that no stored response contains it. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/rng.h"
#include "cli/image/words.h"
#include "cli/offsite/status_client.h"
#include "cli/offsite/target_input.h"
#include "cli/service/points/protection.h"
#include "cli/service/stack_client.h"
#include "cli/term/confirm.h"
#include "cli/term/interrupt.h"

#define POLL_MS      250
#define CHECK_MAX_MS 600000 /* The masters give up on a host sooner. */
#define PINS_WAIT_MS 30000
#define NOT_GIVEN    UINT64_MAX
#define ARN          "arn:aws:s3:::"

typedef Conclave__BackupApi__SetupResult SetupResult;

struct setup {
    struct service_client client;
    struct target_input input;
    const char *schedule;
    uint64_t last, daily, weekly, monthly;
    bool append_only, prune, no_run, yes, take_over, pulled_images, no_pulled_images;

    Conclave__BackupApi__Setup body;
    Conclave__Backup__Retention retention;
    struct backup_url url;
    char key[BACKUP_KEY_BYTES];
    bool key_is_new;
};

static void count_set(uint64_t given, protobuf_c_boolean *ret_present, uint32_t *ret) {
    *ret_present = given != NOT_GIVEN;
    if (*ret_present) *ret = (uint32_t)given;
}

/* The default, daily, spreads the stacks over the day. The other words are those of x-backup. */
static char *schedule_expand(struct arena *arena, const char *text) {
    if (!strcmp(text, "daily")) return (char *)"";
    bool is_word = !strcmp(text, "hourly") || !strcmp(text, "weekly") || !strcmp(text, "monthly");
    return is_word ? word_format(arena, "@%s", text) : (char *)text;
}

static int request_prepare(struct setup *s, const char *url) {
    struct service_client *c = &s->client;
    const struct backup_credential_files *files = &s->input.files;
    if (s->append_only && s->prune)
        return err_set(&c->err, ERR_INVALID, "--append-only and --prune cannot be combined");
    if (s->pulled_images && s->no_pulled_images)
        return err_set(&c->err, ERR_INVALID, "--pulled-images and --no-pulled-images cannot be combined");
    if (!url && (files->ssh_key || files->known_hosts || files->ca_certificate))
        return err_set(&c->err, ERR_INVALID, "to replace credentials, specify the URL and all of its credentials");
    conclave__backup_api__setup__init(&s->body);
    conclave__backup__retention__init(&s->retention);
    while (s->body.attempt == 0)
        random_bytes(&s->body.attempt, sizeof s->body.attempt);
    count_set(s->last, &s->retention.has_last, &s->retention.last);
    count_set(s->daily, &s->retention.has_daily, &s->retention.daily);
    count_set(s->weekly, &s->retention.has_weekly, &s->retention.weekly);
    count_set(s->monthly, &s->retention.has_monthly, &s->retention.monthly);
    s->body.retention = &s->retention;
    s->body.schedule = s->schedule ? schedule_expand(&c->arena, s->schedule) : NULL;
    s->body.has_append_only = s->append_only || s->prune;
    s->body.append_only = s->append_only;
    s->body.has_pulled_images = s->pulled_images || s->no_pulled_images;
    s->body.pulled_images = s->pulled_images;
    s->body.has_delete_expired = s->body.delete_expired = s->yes;
    s->body.has_take_over = s->body.take_over = s->take_over;
    if (!url) return 0;
    int rc = backup_url_parse(url, &s->url, &c->err);
    if (rc) return rc;
    s->body.url = s->url.text;
    return backup_credentials_collect(url, files, &c->arena, &s->body.credentials, &c->err);
}

static int key_choose(struct setup *s, bool cluster_has_key) {
    bool is_given = recovery_key_is_given(s->input.key_file);
    s->key_is_new = !is_given && !cluster_has_key;
    if (!is_given) return 0;
    s->body.key = s->key;
    return recovery_key_read(s->input.key_file, s->key, &s->client.err);
}

static int new_key_fetch(struct setup *s) {
    const Conclave__BackupApi__Key *revealed = NULL;
    if (service_post(&s->client, API(reveal_recovery_key, &revealed), NULL))
        return err_wrap(&s->client.err,
                        "the target is set, but its recovery key was not received (run conclave backup key)");
    return backup_key_parse(revealed->key, s->key, &s->client.err);
}

/* The cluster is about to forget its target, after which only the manifests there have the pins and holds. */
static void pins_await(struct service_client *c) {
    bool is_pending = false;
    for (uint64_t end_ms = clock_mono_ms() + PINS_WAIT_MS;; interrupt_sleep_ms(POLL_MS)) {
        const BackupStatus *status = NULL;
        if (backup_summary_get(c, &c->arena, &status)) break; /* The next request reports the error. */
        is_pending = status->target && status->target->pins_pending;
        if (!is_pending || status->suspended || clock_mono_ms() >= end_ms) break;
    }
    c->err = (struct err){0};
    if (is_pending)
        stack_report("warning: the latest pins and holds have not reached the current target; if you use it again, "
                     "check them with conclave volume history");
}

static int target_set(struct setup *s, SetupResult **ret) {
    struct service_client *c = &s->client;
    uint64_t begun_ms = clock_mono_ms();
    for (bool is_first = true; clock_mono_ms() - begun_ms < CHECK_MAX_MS; is_first = false) {
        int rc = service_post(c, API_BODY(set_backup_target, &s->body, ret), &c->sent);
        if (rc || strcmp((*ret)->state, "checking") != 0) return rc;
        if (is_first) stack_report("checking the target from every master and agent");
        interrupt_sleep_ms(POLL_MS);
    }
    return err_set(&c->err, ERR_TIMEOUT, "the check has timed out, and no setting was changed; see conclave status");
}

static int deletion_confirm(struct setup *s, SetupResult **result) {
    struct service_client *c = &s->client;
    char time[32];
    options_announce_cluster();
    stack_report("these settings permanently delete %" PRIu64
                 " of the backups at the target; the oldest is from %.19sZ",
                 (*result)->expiring_backups, wall_text((*result)->oldest_expiring_wall_ms, time));
    if (!isatty(STDIN_FILENO))
        return err_set(&c->err, ERR_INVALID,
                       "no setting was changed; pass --yes to confirm, or raise the --keep flags");
    if (!confirm("Delete these backups?")) return err_set(&c->err, ERR_IO, "canceled; no setting was changed");
    s->body.has_delete_expired = s->body.delete_expired = true;
    return target_set(s, result);
}

static void hosts_report(const SetupResult *result) {
    for (size_t i = 0; i < result->n_hosts; i++) {
        const Conclave__BackupApi__HostCheck *host = result->hosts[i];
        if (host->error) stack_report("%s %s: %s", host->process, host->host, host->error);
    }
}

/* The URL is that of an S3 target, whose characters need no escaping in JSON. */
static void policy_print(const struct service_client *c, const char *url) {
    const char *scheme = strstr(url, "://");
    const char *slash = strchr(scheme ? scheme + strlen("://") : url, '/');
    if (!slash) return;
    const char *path = slash + 1;
    service_say(c, "With this policy, the credentials can delete only lock files. Remove any rule that denies that.");
    service_say(c, "{\"Version\": \"2012-10-17\", \"Statement\": [");
    service_say(c, "  {\"Effect\": \"Allow\", \"Action\": [\"s3:ListBucket\", \"s3:GetBucketLocation\"],");
    service_say(c, "   \"Resource\": [\"" ARN "%.*s\"]},", (int)strcspn(path, "/"), path);
    service_say(c, "  {\"Effect\": \"Allow\", \"Action\": [\"s3:GetObject\", \"s3:PutObject\"],");
    service_say(c, "   \"Resource\": [\"" ARN "%s/*\"]},", path);
    service_say(c, "  {\"Effect\": \"Allow\", \"Action\": [\"s3:DeleteObject\"],");
    service_say(c, "   \"Resource\": [\"" ARN "%s/cluster/locks/*\", \"" ARN "%s/roles/*/locks/*\"]}]}", path, path);
    (void)fflush(stdout);
}

static int failure_report(struct setup *s, const SetupResult *result) {
    struct service_client *c = &s->client;
    if (c->o.output != OUTPUT_TABLE) print_row(&result->base);
    if (result->n_hosts && result->hosts[0]->failure == CONCLAVE__BACKUP__FAILURE__WRONG_KEY)
        return err_set(&c->err, ERR_IO,
                       "no setting was changed, because the target was created with another recovery key; pass that "
                       "key with --key-file, or choose an empty location");
    if (!s->body.url && result->n_hosts && result->hosts[0]->failure == CONCLAVE__BACKUP__FAILURE__CREDENTIALS)
        return err_set(&c->err, ERR_IO,
                       "no setting was changed, because the stored credentials were rejected; to replace them, repeat "
                       "the command with the URL");
    return err_set(&c->err, ERR_IO, "no setting was changed, because the leader cannot use the target");
}

static void success_report(struct setup *s, SetupResult *result, const char *url) {
    struct service_client *c = &s->client;
    service_say(c,
                "backups go to %s; %" PRIu64 " of %" PRIu64 " masters and %" PRIu64 " of %" PRIu64 " agents can use it",
                url, result->followers_passed + 1, result->followers + 1, result->agents_passed, result->agents);
    if (s->key_is_new) result->key = s->key;
    if (c->o.output != OUTPUT_TABLE)
        print_row(&result->base);
    else if (s->key_is_new)
        printf("\nRecovery key: %s\n\n", s->key);
    if (s->key_is_new)
        service_say(
            c, "Store the key, the URL and the storage credentials outside the cluster. A restore needs all three.");
    else if (s->body.url && !s->body.key)
        service_say(c, "The recovery key is unchanged. If you have not stored it, run conclave backup key.");
    (void)fflush(stdout);
}

static int first_backup_start(struct setup *s) {
    struct service_client *c = &s->client;
    int rc = protection_size_notes_print(c);
    if (rc == 0 && !s->no_run) rc = service_post(c, API(run_backup, NULL), NULL);
    if (rc) return err_wrap(&c->err, "the target is set, but the first backup has not started");
    if (!s->no_run) service_say(c, "the first backup has started; conclave backup status shows the progress");
    return 0;
}

static int setup_run(struct setup *s) {
    struct service_client *c = &s->client;
    const BackupStatus *before = NULL;
    SetupResult *result = NULL;
    int rc = backup_summary_get(c, &c->arena, &before);
    if (rc) return rc;
    if (!before->enabled && !s->body.url)
        return err_set(&c->err, ERR_INVALID, "specify the URL of the target, such as s3:HOST/BUCKET");
    rc = key_choose(s, before->enabled);
    if (rc == 0 && s->body.url && before->target && strcmp(s->body.url, before->target->url) != 0) pins_await(c);
    if (rc == 0) rc = target_set(s, &result);
    if (rc == 0 && !strcmp(result->state, "unconfirmed")) rc = deletion_confirm(s, &result);
    if (rc) return rc;
    hosts_report(result);
    if (result->locks_denied && (s->body.url || before->target))
        policy_print(c, s->body.url ? s->body.url : before->target->url);
    if (strcmp(result->state, "done") != 0) return failure_report(s, result);
    c->sent = true;
    rc = s->key_is_new ? new_key_fetch(s) : 0;
    if (rc) return rc;

    const char *previous = before->target ? before->target->url : "";
    const char *url = s->body.url ? s->body.url : previous;
    bool is_new = strcmp(url, previous) != 0;
    success_report(s, result, url);
    if (is_new && *previous)
        stack_report("note: the backups at %s remain, but are no longer listed or pruned", previous);
    bool was_interrupted =
        s->body.url && before->target && !before->target->run && !before->backed_up_volumes && !before->suspended;
    if (is_new || result->created || was_interrupted) rc = first_backup_start(s);
    if (rc || (result->agents_passed == result->agents && result->followers_passed == result->followers)) return rc;
    if (result->followers_passed < result->followers)
        stack_report("backups will fail while one of the other masters leads");
    if (result->agents_passed < result->agents) stack_report("the data on the other agents cannot be backed up");
    stack_report("fix these hosts, and check again with conclave backup setup");
    return EXIT_DEGRADED;
}

CLI_COMMAND("backup", "setup", backup_setup_main, "[URL]",
            .help = "back up the whole cluster to S3, SFTP, a REST server or a directory",
            .about = "S3 credentials are read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and those of a REST\n"
                     "server from RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD. To replace them, repeat the command\n"
                     "with the URL. Omitted settings keep their values. Exits with 2 if a host cannot use the target.",
            .like = "backup-init backup-enable",
            .examples = "conclave backup setup s3:s3.example.com/backups/production\n"
                        "conclave backup setup --schedule '0 */6 * * *' --keep-monthly 12\n");
int backup_setup_main(int argc, char **argv) {
    static struct setup s = {.last = NOT_GIVEN, .daily = NOT_GIVEN, .weekly = NOT_GIVEN, .monthly = NOT_GIVEN};
    struct service_client *c = &s.client;
    const struct flag table[] = {
        OPTION_FLAGS(c->o),
        TARGET_INPUT_FLAGS(s.input),
        {"schedule", FLAG_STRING, &s.schedule, 1, 0, false, "CRON",
         "when to back up volumes, in UTC; also hourly, weekly or monthly (default: daily)"},
        {"keep-last", FLAG_U64, &s.last, 1, UINT32_MAX, false, "N",
         "number of most recent backups to keep (default: 24)"},
        {"keep-daily", FLAG_U64, &s.daily, 0, UINT32_MAX, false, "N", "number of daily backups to keep (default: 7)"},
        {"keep-weekly", FLAG_U64, &s.weekly, 0, UINT32_MAX, false, "N",
         "number of weekly backups to keep (default: 4)"},
        {"keep-monthly", FLAG_U64, &s.monthly, 0, UINT32_MAX, false, "N",
         "number of monthly backups to keep (default: 6)"},
        {"append-only", FLAG_BOOL, &s.append_only, .help = "never delete backups, for a target that forbids deletion"},
        {"prune", FLAG_BOOL, &s.prune, .help = "undo --append-only, and delete expired backups again"},
        {"pulled-images", FLAG_BOOL, &s.pulled_images, .help = "also back up the registry images of services and jobs"},
        {"no-pulled-images", FLAG_BOOL, &s.no_pulled_images, .help = "undo --pulled-images"},
        {"yes,y", FLAG_BOOL, &s.yes, .help = "do not ask before a lower retention deletes backups"},
        {"take-over", FLAG_BOOL, &s.take_over, .help = "take the target back from a cluster that was restored from it"},
        {"no-run", FLAG_BOOL, &s.no_run, .help = "leave the first backup of the volumes to the schedule"},
        {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    int rc = request_prepare(&s, rest < argc ? argv[rest] : NULL);
    if (rc == 0) rc = setup_run(&s);
    explicit_bzero(s.key, sizeof s.key);
    return service_client_end(c, rc);
}

CLI_COMMAND(
    "backup", "key", backup_key_main, .help = "print the recovery key",
    .about = "The key decrypts all backups, including the cluster's CA and secrets. The audit log records each use.");
int backup_key_main(int argc, char **argv) {
    static struct service_client c;
    const Conclave__BackupApi__Key *revealed = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = service_post(&c, API(reveal_recovery_key, &revealed), NULL);
    if (rc) return service_client_end(&c, backups_error_explain(&c, rc));
    if (c.o.output == OUTPUT_TABLE)
        service_say(&c, "%s", revealed->key);
    else
        print_row(&revealed->base);
    return service_client_end(&c, 0);
}

static int disable_confirm(struct service_client *c) {
    options_announce_cluster();
    stack_report("the cluster will forget the recovery key, without which the existing backups cannot be read; to save "
                 "it, run conclave backup key");
    if (!isatty(STDIN_FILENO)) return err_set(&c->err, ERR_INVALID, "pass --yes to confirm");
    return confirm("Disable backups?") ? 0 : err_set(&c->err, ERR_IO, "canceled; nothing was changed");
}

CLI_COMMAND("backup", "disable", backup_disable_main, .help = "stop writing backups, and keep the existing ones",
            .about = "The cluster forgets the target, its credentials and the recovery key. To resume, run\n"
                     "conclave backup setup with --key-file.",
            .like = "backup-off backup-stop");
int backup_disable_main(int argc, char **argv) {
    static struct service_client c;
    const Conclave__PointApi__Changed *result = NULL;
    bool yes = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), {"yes,y", FLAG_BOOL, &yes, .help = "do not ask for confirmation"}, {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = yes ? 0 : disable_confirm(&c);
    if (rc == 0) pins_await(&c);
    if (rc == 0) rc = service_post(&c, API(delete_backup_target, &result), &c.sent);
    if (rc) return service_client_end(&c, backups_error_explain(&c, rc));
    if (c.o.output != OUTPUT_TABLE) print_row(&result->base);
    service_say(&c, "backups are disabled%s", result->changed ? "; nothing was deleted at the target" : "");
    return service_client_end(&c, 0);
}
