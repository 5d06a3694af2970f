/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/diagnosis.h"

#include <stdlib.h>
#include <string.h>

#include "backup/scratch.h"
#include "base/array.h"
#include "conclave/restic.pb-c.h"
#include "wire/json.h"

#define RETRY_MARK        "returned error, retrying after "
#define RETRY_DELAY_MAX_S 15 /* restic's backoff reaches this after about 30 seconds. */

enum strength {
    SYMPTOM,   /* counts only if no earlier line named a cause */
    TRANSIENT, /* a retry may succeed */
    PERMANENT,
};

/* A line matches if it contains one of the `phrases` and, if given, one of the `contexts`, ignoring case. Alternatives
 * are separated by '|'. The first matching rule applies. */
struct rule {
    Conclave__Backup__Failure failure;
    enum strength strength;
    const char *phrases, *contexts;
};

#define NOT_FOUND "no such file or directory|does not exist|(404)"
#define NO_SPACE  "no space left|quota exceeded"

static const struct rule rules[] = {
    {FAILURE(OTHER), SYMPTOM, "Load(<lock/|Remove(<lock/|error while unlocking", NULL},
    {FAILURE(OTHER), TRANSIENT, "\"during\":\"archival\"|\"during\":\"scan\"", NULL},
    {FAILURE(NO_RESTIC), PERMANENT, "executable file not found", NULL},
    {FAILURE(WRONG_KEY), PERMANENT, "wrong password or no key found", NULL},
    {FAILURE(LOCKED), PERMANENT, "repository is already locked", NULL},
    {FAILURE(LOCAL_FULL), PERMANENT, NO_SPACE, SCRATCH_PREFIX "|ignoring error for"},
    {FAILURE(FULL), PERMANENT, NO_SPACE "|insufficient storage|minimum free d|storage cap exceeded", NULL},
    {FAILURE(FULL), TRANSIENT, "Write: sftp: \"Failure\"", NULL}, /* SFTP version 3 has no code for a full disk. */
    {FAILURE(OTHER), TRANSIENT, "permission denied", "ignoring error for"},
    {FAILURE(CREDENTIALS), PERMANENT,
     "permission denied|access denied|read-only file system|401 Unauthorized|403 Forbidden|access key|"
     "signature we calculated|token has expired|security token|provided token|host key verification failed|x509:",
     NULL},
    {FAILURE(MISSING), PERMANENT, "bucket does not exist", NULL},
    {FAILURE(MISSING), PERMANENT, NOT_FOUND, "unable to open config file|(<config/"},
    {FAILURE(NO_SNAPSHOT), PERMANENT, "no matching ID found", NULL},
    {FAILURE(NO_SNAPSHOT), PERMANENT, NOT_FOUND, "Load(<snapshot/"},
    {FAILURE(DAMAGED), PERMANENT, NOT_FOUND, "Load(<data/|Load(<index/"},
    {FAILURE(DAMAGED), TRANSIENT,
     "ciphertext verification failed|invalid data returned|pack ID does not match|missing from the repository|"
     "not found in repository|not found in index|not found in the index|is damaged|already contains keys|too short",
     NULL},
    {FAILURE(UNREACHABLE), TRANSIENT,
     "dial tcp|connection refused|connection reset|connection lost|connection closed|broken pipe|timed out|timeout|"
     "no route to host|network is unreachable|could not resolve|service unavailable|bad gateway|stale file handle|"
     "stale NFS|\": EOF",
     NULL},
    {FAILURE(UNREACHABLE), SYMPTOM, "unable to start the sftp session|ssh command exited", NULL},
    {FAILURE(DAMAGED), SYMPTOM, "repository contains errors|config cannot be loaded", NULL},
    {FAILURE(OTHER), SYMPTOM, "Fatal:|fatal error:|panic:|ignoring error for|" RETRY_MARK, NULL},
};

static bool contains_any(const char *line, const char *alternatives) {
    while (*alternatives) {
        size_t len = strcspn(alternatives, "|");
        for (const char *at = line; *at; at++)
            if (!strncasecmp(at, alternatives, len)) return true;
        alternatives += len + (alternatives[len] == '|');
    }
    return false;
}

static const struct rule *rule_find(const char *line) {
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
        if (contains_any(line, rules[i].phrases) && (!rules[i].contexts || contains_any(line, rules[i].contexts)))
            return &rules[i];
    return NULL;
}

/* Go prints durations as 552.3ms, 1.08s or 1m2.5s. */
static bool is_long_delay(const char *duration) {
    const char *unit = duration + strspn(duration, "0123456789.");
    if (*unit == 's') return strtoul(duration, NULL, 10) >= RETRY_DELAY_MAX_S;
    return unit[0] == 'm' && unit[1] != 's';
}

/* Go puts the root cause last, so a long line loses its beginning. */
static void detail_set(struct diagnosis *d, char *line) {
    for (const char *const *secret = d->secrets; secret && *secret; secret++) {
        size_t len = strlen(*secret);
        for (char *at = strstr(line, *secret); at && len > 0; at = strstr(at + len, *secret))
            memset(at, '*', len);
    }
    if (!strncmp(line, "Fatal: ", strlen("Fatal: "))) line += strlen("Fatal: ");
    if (strlen(line) >= sizeof d->detail) line += strlen(line) - (sizeof d->detail - 1);
    memset(d->detail, 0, sizeof d->detail);
    for (size_t i = 0; line[i]; i++)
        d->detail[i] = (char)(line[i] >= ' ' && line[i] <= '~' ? line[i] : '?');
}

static void line_classify(struct diagnosis *d, char *line) {
    line[strcspn(line, "\r\n")] = '\0';
    if (!*line || d->give_up) return;
    if (contains_any(line, "could not load snapshot|Ignoring \"|unable to remove|does not exist, skipping"))
        d->skipped = true;
    if (!strncmp(line, "pack ", strlen("pack ")) && contains_any(line, ": does not exist|: unexpected file size"))
        d->lost_packs = true;
    if (strstr(line, "operation successful after")) {
        if (!d->skipped) d->failure = 0;
        return;
    }
    const struct rule *rule = rule_find(line);
    if (!rule) {
        if (!d->failure) detail_set(d, line);
        return;
    }
    /* The first request is for the config file. No work is lost by failing there, and the caller tries again. */
    const char *retry = strstr(line, RETRY_MARK);
    if (retry)
        d->give_up =
            rule->strength == PERMANENT || strstr(line, "Stat(<config/") || is_long_delay(retry + strlen(RETRY_MARK));
    if (rule->strength == SYMPTOM && d->failure) return;
    d->failure = rule->failure;
    detail_set(d, line);
}

static void line_finish(struct diagnosis *d) {
    ProtobufCMessage *json = NULL;
    struct arena arena;
    d->line[d->len] = '\0';
    arena_init(&arena, 1u << 20);
    if (json_parse(&conclave__restic__exit_error__descriptor, (uint8_t *)d->line, d->len, &arena, &json, NULL) == 0)
        line_classify(d, ((Conclave__Restic__ExitError *)json)->message);
    else
        line_classify(d, d->line);
    arena_done(&arena);
}

/* A line that does not fit is dropped, because cutting it could leave part of a secret unrecognized. */
void diagnosis_feed(struct diagnosis *d, const char *data, size_t len) {
    for (size_t i = 0; i < len; i++) {
        if (data[i] == '\n') {
            if (d->len < sizeof d->line) line_finish(d);
            d->len = 0;
        } else if (d->len < sizeof d->line) {
            d->line[d->len++] = data[i];
        }
    }
}

const char *diagnosis_advice(Conclave__Backup__Failure failure, enum backup_backend backend) {
    switch (failure) {
    case FAILURE(NO_RESTIC):
        return "ssh is not installed; install the OpenSSH client";
    case FAILURE(UNREACHABLE):
        return "the backup target is unreachable; check the server and the network";
    case FAILURE(CREDENTIALS):
        if (backend == BACKUP_DIRECTORY) return "access was denied; make the directory writable for root and conclave";
        return "access was denied; check the storage credentials and their permissions";
    case FAILURE(WRONG_KEY):
        return "wrong recovery key; use the key that this target was set up with";
    case FAILURE(FULL):
        return "the backup target is full; free space on it or raise its quota";
    case FAILURE(LOCAL_FULL):
        return "this machine's disk is full; free space on it";
    case FAILURE(DAMAGED):
        return "the repository is damaged; check the storage";
    case FAILURE(MISSING):
        if (backend == BACKUP_DIRECTORY) return "the repository does not exist; check that the directory is mounted";
        return "the repository does not exist; check the backup URL";
    case FAILURE(LOCKED):
        return "the repository is locked; wait for the other restic process to finish";
    case FAILURE(NO_SNAPSHOT):
        return "the backup no longer exists; choose another one";
    default:
        return "restic failed";
    }
}
