/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/distributions.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "cli/term/list.h"
#include "conclave/tools.pb-c.h"

#define FEATURES 6

static const struct {
    const char *name, *title;
} features[FEATURES] = {
    {"images", "IMAGES"},   {"networks", "NETWORKS"},       {"certificates", "CERTIFICATES"},
    {"backups", "BACKUPS"}, {"replication", "REPLICATION"}, {"drills", "DRILLS"},
};

/* Every value after INFERRED is a limitation with a numbered note. None of those was tested. */
enum support {
    TESTED,
    INFERRED,
    NO_UACME,
    OLD_RESTIC,
    OLD_KERNEL,
    EXTRA_DRBD,
    EPEL_RESTIC,
    NO_DRBD,
    BACKPORTS,
    NO_IPTABLES,
    ELREPO_DRBD,
    SUPPORTS
};

static const struct {
    const char *word, *note;
} supports[SUPPORTS] = {
    [TESTED] = {"tested", NULL},
    [INFERRED] = {"inferred", NULL},
    [NO_UACME] = {"unknown", "The masters need uacme, whose package is not confirmed for this system."},
    [OLD_RESTIC] = {"setup", "The packaged restic is too old. Install restic 0.14 or later on every host."},
    [OLD_KERNEL] = {"setup", "Linux 5.15 allows no machine drill, and DRBD can hang on it. Install "
                             "linux-generic-hwe-22.04."},
    [EXTRA_DRBD] = {"setup", "Install linux-modules-extra through a metapackage, such as linux-generic, so that it "
                             "follows kernel updates."},
    [EPEL_RESTIC] = {"setup", "Install restic from EPEL."},
    [NO_DRBD] = {"no", "The kernel has no DRBD, and third-party DRBD 9 modules are not supported."},
    [BACKPORTS] = {"unknown", "A machine drill needs a feature of Linux 5.16. Without it, the drill aborts before it "
                              "cuts off a host."},
    [NO_IPTABLES] = {"setup", "Cloud images lack kernel-modules-extra, which bridge networks need for iptables. "
                              "Install it."},
    [ELREPO_DRBD] = {"setup", "The kernel has no DRBD. Install DRBD 8.4 from ELRepo."},
};

#define RHEL_IDS " rhel almalinux rocky centos "

/* `ids` and `versions` are lists of the values in os-release(5), with a space around each. */
static const struct distribution {
    const char *name, *ids, *versions;
    enum support cells[FEATURES];
} distributions[] = {
    {"Debian 12", " debian ", " 12 ", {TESTED, TESTED, TESTED, TESTED, TESTED, TESTED}},
    {"Debian 13", " debian ", " 13 ", {TESTED, TESTED, INFERRED, INFERRED, TESTED, INFERRED}},
    {"Debian forky", " debian ", " forky 14 ", {TESTED, INFERRED, INFERRED, INFERRED, TESTED, INFERRED}},
    {"Ubuntu 22.04", " ubuntu ", " 22.04 ", {INFERRED, INFERRED, NO_UACME, OLD_RESTIC, OLD_KERNEL, OLD_KERNEL}},
    {"Ubuntu 24.04", " ubuntu ", " 24.04 ", {INFERRED, INFERRED, NO_UACME, INFERRED, EXTRA_DRBD, INFERRED}},
    {"Ubuntu 26.04", " ubuntu ", " 26.04 ", {INFERRED, INFERRED, NO_UACME, INFERRED, INFERRED, INFERRED}},
    {"RHEL 9", RHEL_IDS, " 9 ", {INFERRED, INFERRED, NO_UACME, EPEL_RESTIC, NO_DRBD, BACKPORTS}},
    {"RHEL 10", RHEL_IDS, " 10 ", {INFERRED, NO_IPTABLES, NO_UACME, EPEL_RESTIC, ELREPO_DRBD, INFERRED}},
};
#define DISTRIBUTIONS ARRAY_SIZE(distributions)

/* ---- the table ---- */

static void json_print_cells(enum output output) {
    struct rows rows;
    rows_begin(&rows, output);
    for (size_t i = 0; i < DISTRIBUTIONS; i++) {
        for (size_t k = 0; k < FEATURES; k++) {
            Conclave__Tools__FeatureSupport row = CONCLAVE__TOOLS__FEATURE_SUPPORT__INIT;
            row.system = (char *)distributions[i].name;
            row.feature = (char *)features[k].name;
            row.support = (char *)supports[distributions[i].cells[k]].word;
            row.note = (char *)supports[distributions[i].cells[k]].note;
            rows_message(&rows, &row.base);
        }
    }
    rows_end(&rows);
}

static void table_print(void) {
    struct column columns[FEATURES + 2] = {{.title = "SYSTEM"}};
    char labels[SUPPORTS][16];
    const char *cells[DISTRIBUTIONS][FEATURES + 1];
    const void *rows[DISTRIBUTIONS];
    for (int i = INFERRED + 1; i < SUPPORTS; i++)
        (void)snprintf(labels[i], sizeof labels[i], "%s (%d)", supports[i].word, i - INFERRED);
    for (size_t k = 0; k < FEATURES; k++)
        columns[k + 1].title = features[k].title;
    for (size_t i = 0; i < DISTRIBUTIONS; i++) {
        rows[i] = cells[i];
        cells[i][0] = distributions[i].name;
        for (size_t k = 0; k < FEATURES; k++) {
            const enum support support = distributions[i].cells[k];
            cells[i][k + 1] = supports[support].note ? labels[support] : supports[support].word;
        }
    }
    print_wide();
    list_print(OUTPUT_TABLE, columns, (const void *)rows, DISTRIBUTIONS, NULL);
    printf("\nOnly the cells marked as tested were run. All others follow from the packages of each system.\n");
    for (int i = INFERRED + 1; i < SUPPORTS; i++)
        printf("(%d) %s\n", i - INFERRED, supports[i].note);
}

void distributions_print(enum output output) {
    if (output == OUTPUT_TABLE)
        table_print();
    else
        json_print_cells(output);
}

/* ---- the agents of a cluster ---- */

static bool list_has(const char *list, const char *word, size_t len) {
    char spaced[32];
    (void)snprintf(spaced, sizeof spaced, " %.*s ", (int)len, word);
    return strstr(list, spaced) != NULL;
}

/* Finds the index of the agent's distribution, or DISTRIBUTIONS for any other. False: the agent does not report it. */
static bool distribution_find(const struct surveyed *agent, size_t *ret) {
    char id[24], version[24] = "";
    const char *sample = agent->metrics ? strstr(agent->metrics, "\nconclave_agent_os_info{") : NULL;
    if (!sample || sscanf(strchr(sample, '{'), "{id=\"%23[^\"]\",version=\"%23[^\"]", id, version) < 1) return false;
    for (*ret = 0; *ret < DISTRIBUTIONS; ++*ret) {
        const struct distribution *d = &distributions[*ret];
        const bool has_version =
            list_has(d->versions, version, strlen(version)) || list_has(d->versions, version, strcspn(version, "."));
        if (has_version && list_has(d->ids, id, strlen(id))) break;
    }
    return true;
}

/* Returns false if no feature has a limitation. */
static bool limited_features_list(const struct distribution *d, char ret[CELL_BYTES]) {
    size_t len = 0;
    for (size_t k = 0; k < FEATURES; k++)
        if (supports[d->cells[k]].note)
            len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s", len ? ", " : "", features[k].name);
    return len > 0;
}

/* These are notes, because the host may already have what its distribution lacks by default. */
void distributions_check(const struct survey *s, struct findings *f) {
    static const char next[] = "see the details with conclave doctor --features";
    struct {
        const struct surveyed *first;
        size_t count;
    } groups[DISTRIBUTIONS + 1] = {0};
    for (size_t i = s->masters, found; i < s->count; i++)
        if (distribution_find(&s->nodes[i], &found) && groups[found].count++ == 0) groups[found].first = &s->nodes[i];
    for (size_t i = 0; i <= DISTRIBUTIONS; i++) {
        char subject[CELL_BYTES], limited[CELL_BYTES];
        if (!groups[i].count) continue;
        if (groups[i].count == 1)
            (void)cell_printf(subject, "%s runs", groups[i].first->name);
        else
            (void)cell_printf(subject, "%s and %zu more run", groups[i].first->name, groups[i].count - 1);
        if (i == DISTRIBUTIONS)
            findings_add(f, VERDICT_NOTE, next, "%s a distribution that is untested", subject);
        else if (limited_features_list(&distributions[i], limited))
            findings_add(f, VERDICT_NOTE, next, "%s %s, whose default packages may not support: %s", subject,
                         distributions[i].name, limited);
    }
}
