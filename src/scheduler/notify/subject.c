/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/subject.h"

#include <stdio.h>
#include <string.h>

void notice_name_of(const struct problem *problem, char ret[NOTICE_NAME_MAX + 1]) {
    if (problem->severity || *problem->cause)
        (void)snprintf(ret, NOTICE_NAME_MAX + 1, "%s\t%d%s", problem->name, (int)problem->severity, problem->cause);
    else
        (void)snprintf(ret, NOTICE_NAME_MAX + 1, "%s", problem->name);
}

struct problem notice_problem(const struct notice *notice, char name[NOTICE_NAME_MAX + 1]) {
    struct problem problem = {notice->kind, name, .cause = "", .text = notice->text};
    const char *tab = strchrnul(notice->name, '\t');
    (void)snprintf(name, NOTICE_NAME_MAX + 1, "%.*s", (int)(tab - notice->name), notice->name);
    if (*tab && tab[1] >= '0' && tab[1] <= '0' + SEVERITY_DOWN) {
        problem.severity = (enum severity)(tab[1] - '0');
        problem.cause = tab + 2;
    }
    return problem;
}

bool notices_share_subject(const struct notice *a, const struct notice *b) {
    size_t len = strcspn(a->name, "\t");
    return !strncmp(a->name, b->name, len) && (!b->name[len] || b->name[len] == '\t') && !strcmp(a->kind, b->kind);
}

bool notice_is_of_role(const struct notice *notice) {
    return !strcmp(notice->kind, "service") || !strcmp(notice->kind, "job");
}

bool notice_is_of_incident(const struct notice *notice) {
    return strstr(notice->name, "\t0" CAUSE_OF_INCIDENT) != NULL;
}
