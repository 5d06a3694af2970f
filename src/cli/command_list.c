/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/command_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

/* The linker defines these symbols around the section that CLI_COMMAND fills. */
extern const struct verb *const declared[] __asm__("__start_conclave_commands");
extern const struct verb *const declared_end[] __asm__("__stop_conclave_commands");

/* The order of the help, the man pages, completion and suggestions. An entry is a noun, or a noun and its verbs. A
 * command does not have to be listed: it then follows the other commands of its noun, or comes last. */
static const char order[] =
    "run; ps; logs; inspect; why; scale; update; rollback; restart; rebalance; stop; history; up; compose; "
    "compose up down ps ls logs exec run cp config images port stats top version create start stop restart kill rm "
    "scale wait build pull; "
    "import marathon; down; stack ls show history rollback run; exec; cp; forward; job run ls history; "
    "batch run ls show tasks why wait logs update hold release cancel retry rm; secret ls set show rm; "
    "image push ls rm prune df; volume ls show snapshot history restore move verify repair choose abandon save load "
    "give rm; "
    "reservation ls add release; status; doctor; bundle; upgrade apply check convert; import mesos; events; incidents; "
    "stats; task ls show logs stats exec attach history; agent ls demand release-brake; "
    "agent drain undrain forget gone revoke; host remove; task kill; framework teardown; agent; "
    "maintenance roll ls add cancel down up; framework ls; role ls show set reset; init; join; "
    "join-token create ls revoke; clone reset adopt; stop-tasks; master; "
    "members ls add promote demote remove replace transfer; login; logout; context ls use rm; "
    "user add ls show grant revoke token rm import; audit; config get set check; hash; "
    "log ls tail grep stat export show verify; state show diff; snapshot save ls inspect verify restore; "
    "backup setup run ls status test restore key disable; drill leader machine zone ls show; "
    "operation ls show pause resume cancel; "
    "recover plan apply; key rotate show; cert rotate trust bundle ca master agent show; dev up status kill stop pause "
    "resume down clean; dev; "
    "site ls show set-cert rm-cert renew; proxy up status; completion; manual; ";

const struct verb *command_named(const char *noun, const char *verb) {
    for (const struct verb *const *at = declared; at < declared_end; at++) {
        const struct verb *c = *at;
        if (!strcmp(c->noun, noun) && (c->verb && verb ? !strcmp(c->verb, verb) : c->verb == verb)) return c;
    }
    return NULL;
}

bool command_has_verbs(const char *noun) {
    for (const struct verb *const *at = declared; at < declared_end; at++)
        if ((*at)->verb && !strcmp((*at)->noun, noun)) return true;
    return false;
}

static bool begins_with_word(const char *text, const char *word) {
    return strcspn(text, " ;") == strlen(word) && !strncmp(text, word, strlen(word));
}

/* Returns the position of the command in `order`. */
static const char *position_of(const struct verb *c) {
    const char *unlisted = order + sizeof order;
    for (const char *at = order; *at; at = strchr(at, ';') + strlen("; ")) {
        if (*at != *c->noun || !begins_with_word(at, c->noun)) continue;
        if (!c->verb && at[strlen(c->noun)] == ';') return at;
        for (; *at != ';'; at++)
            if (*at == ' ' && c->verb && begins_with_word(at + 1, c->verb)) return at;
        unlisted = at;
    }
    return unlisted;
}

static int command_compare(const void *a, const void *b) {
    const char *first = position_of(a), *second = position_of(b);
    char first_name[VERB_NAME_MAX], second_name[VERB_NAME_MAX];
    if (first != second) return first < second ? -1 : 1;
    verb_name(a, first_name);
    verb_name(b, second_name);
    return strcmp(first_name, second_name);
}

const struct verbs *command_list(void) {
    static struct verbs all;
    if (all.rows) return &all;
    size_t count = (size_t)(declared_end - declared);
    struct verb *rows = calloc(count, sizeof *rows);
    CHECK(rows);
    for (size_t i = 0; i < count; i++)
        rows[i] = *declared[i];
    qsort(rows, count, sizeof *rows, command_compare);
    for (size_t i = 1; i < count; i++)
        CHECK(command_compare(&rows[i - 1], &rows[i]) != 0); /* Two files must not declare the same command. */
    all = (struct verbs){rows, count};
    return &all;
}
