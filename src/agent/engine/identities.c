/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/identities.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "net/address.h"
#include "net/ports.h"

static void text_replace(struct identities *identities, char **kept, const char *text) {
    if (*kept && !strcmp(*kept, text)) return;
    free(*kept);
    *kept = strdup(text);
    CHECK(*kept);
    identities->outdated = true;
}

void identities_masters_set(struct identities *identities, char *const *masters, size_t n) {
    struct buf list;
    buf_init(&list, MASTERS_MAX * ADDRESS_TEXT_MAX);
    for (size_t i = 0; i < n && i < MASTERS_MAX; i++)
        (void)buf_printf(&list, "%s%s", i ? "," : "", masters[i]);
    if (buf_append_byte(&list, '\0') == 0) text_replace(identities, &identities->masters, (const char *)list.data);
    buf_done(&list);
}

void identities_ca_follow(struct identities *identities, const struct tls *tls) {
    struct tls_stats stats;
    if (!tls) return;
    tls_stats(tls, &stats);
    if (identities->ca && identities->ca_reloads == stats.reloads) return;
    identities->ca_reloads = stats.reloads;
    char *pem = tls_ca_pem(tls);
    text_replace(identities, &identities->ca, pem);
    free(pem);
}

struct cluster_contact identities_contact(const struct identities *identities) {
    return (struct cluster_contact){identities->masters ? identities->masters : "", identities->ca};
}

void identities_update(struct identities *identities, int work_fd, const struct task_table *tasks) {
    if (!identities->outdated || !identities->masters) return;
    const struct cluster_contact contact = identities_contact(identities);
    struct err err = {0};
    bool failed = false;
    for (const struct instance *task = NULL; (task = task_table_next(tasks, task));)
        if (task->workload.batch && task->workload.state != WORKLOAD_ENDED)
            failed |= identity_dir_update(work_fd, task->path, task->key.task_id, &contact, &err) != 0;
    if (failed && !identities->failing) log_event(LOG_WARN, "job_identity_not_updated", "%s", err.text);
    identities->outdated = identities->failing = failed;
}

void identities_done(struct identities *identities) {
    free(identities->masters);
    free(identities->ca);
    *identities = (struct identities){0};
}
