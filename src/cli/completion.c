/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/completion.h"

#include <ctype.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/config.h"
#include "cli/batch/commands.h"
#include "cli/client/contexts.h"
#include "cli/client/lookup.h"
#include "cli/service/points/client.h"
#include "cli/service/project.h"
#include "cli/service/volume_find.h"
#include "scheduler/events/event.h"
#include "services/body/keys.h"
#include "services/body/tree.h"

#define CLUSTER_WAIT_S 2 /* for ids; the shell takes no key meanwhile */
#define STACKS_MAX     1000

/* What values may be, by the name that the help gives them. A name such as "bash|zsh" needs no row. */
static const struct {
    const char *name, *choices;
} values[] = {
    {"FILE", ":files"},
    {"PLAN", ":files"},
    {"[WHEN]", "any|on-failure|none"},
    {"DIR", ":directories"},
    {"FORMAT", "table|wide|json|jsonl"},
    {"LEVEL", "debug|info|warn|error"},
    {"NODE", "leader|m1|m2|m3|a1|a2|a3"},
    {"KIND", "globals|leader|config|member|agent|framework|role|task"},
};

struct line {
    const struct verb *command;
    char **words; /* those between the command and `typed` */
    int count;
    const char *typed;   /* the word to complete */
    int kept;            /* length of the "--flag=" that it begins with, or 0 */
    const char *operand; /* the last one, or NULL */
    const struct verbs *all;
    struct flag_list files; /* of conclave compose -f */
    const char *masters;    /* value of --master, or NULL */
    const char *context;    /* value of --context, or NULL */
};

/* ---- candidates ---- */

/* Prints a word that continues the typed one. Frameworks choose ids, so it omits what a shell would act on. */
static void offer(void *ctx, const char *word, const char *about) {
    const struct line *l = ctx;
    const char *begun = l->typed + l->kept;
    if (strncmp(word, begun, strlen(begun)) != 0 || *word == ':') return;
    for (const char *at = word; *at; at++)
        if (!isalnum((unsigned char)*at) && !strchr("-_.:,+@", *at)) return;
    printf("%.*s%s\t%s\n", l->kept, l->typed, word, about);
}

static void choices_offer(struct line *l, const char *choices) {
    char word[VERB_NAME_MAX];
    if (*choices == ':') {
        printf("%s\n", choices);
        return;
    }
    for (const char *at = choices; *at; at += strspn(at, "|")) {
        size_t len = strcspn(at, "|");
        (void)snprintf(word, sizeof word, "%.*s", (int)len, at);
        offer(l, word, "");
        at += len;
    }
}

static void on_alarm(int number) {
    (void)number;
    _exit(0);
}

static void versions_offer(struct line *l, const struct options *o) {
    struct service_client c = {.o = *o, .shows_only = true};
    ServiceView *view = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    (void)service_look(&c, l->operand, &c.arena, &view);
    for (size_t i = 0; view && i < view->n_versions; i++) {
        char number[24];
        (void)snprintf(number, sizeof number, "%" PRIu64, view->versions[i]->version);
        if (!view->versions[i]->wanted) offer(l, number, view->versions[i]->failure ? "failed" : "");
    }
    arena_done(&c.arena);
}

static void volumes_offer(struct line *l, const struct options *o) {
    struct service_client c = {.o = *o, .shows_only = true};
    VolumeList *list = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&c, &(struct volume_query){0}, &c.arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        if (i == 0 || strcmp(list->volumes[i]->name, list->volumes[i - 1]->name) != 0)
            offer(l, list->volumes[i]->name, list->volumes[i]->state);
    arena_done(&c.arena);
}

static void points_offer(struct line *l, const struct options *o) {
    struct service_client c = {.o = *o, .shows_only = true};
    PointList *list = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = points_get(&c, &(struct volume_query){.name = l->operand}, &c.arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_points; i++) {
        const PointRow *point = list->points[i];
        char time[32];
        offer(l, point->id, wall_text(point->created_wall_ms, time));
        if (point->name && *point->name) offer(l, point->name, time);
    }
    arena_done(&c.arena);
}

static void stacks_offer(struct line *l, const struct options *o) {
    struct service_client c = {.o = *o, .shows_only = true};
    Conclave__Catalog__Stacks *list = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = service_get(&c, API(list_stacks, &list, .limit = STACKS_MAX));
    for (size_t i = 0; rc == 0 && i < list->n_stacks; i++)
        offer(l, list->stacks[i]->name, "");
    arena_done(&c.arena);
}

/* The HOST of login, join and clone is the address of a master. */
static bool names_agent(const struct line *l, const char *name) {
    if (!strcmp(name, "MACHINE")) return true;
    return !strcmp(name, "HOST") && l->command->verb && strcmp(l->command->noun, "clone") != 0;
}

static void ids_offer(struct line *l, const char *noun) {
    struct options o = {.masters_text = l->masters, .context = l->context};
    struct err err;
    (void)fflush(stdout);
    (void)signal(SIGALRM, on_alarm);
    (void)alarm(CLUSTER_WAIT_S);
    bool known = options_masters_read(&o, &err) == 0;
    if (known) lookup_each(&o, names_agent(l, noun) ? "agent" : noun, l->typed + l->kept, offer, l);
    if (known && (strstr(noun, "SERVICE") || strstr(noun, "JOB"))) service_each(&o, strstr(noun, "JOB"), offer, l);
    if (known && !strcmp(l->command->noun, "logs") && !strcmp(noun, "SERVICE") && strchr(l->typed, '.'))
        lookup_each(&o, "task", l->typed, offer, l);
    if (known && !strcmp(noun, "VERSION") && l->operand) versions_offer(l, &o);
    if (known && !strcmp(noun, "VOLUME")) volumes_offer(l, &o);
    if (known && !strcmp(noun, "POINT") && l->operand) points_offer(l, &o);
    if (known && !strcmp(noun, "STACK")) stacks_offer(l, &o);
    if (known && !strncmp(noun, "BATCH", strlen("BATCH"))) batch_names_each(&o, offer, l);
    (void)alarm(0);
}

static void keys_offer(struct line *l, const char *outer, const struct compose_key *key) {
    for (char path[128]; key->name; key++) {
        (void)snprintf(path, sizeof path, "%.80s%s%.40s", outer, *outer ? "." : "", key->name);
        if (key->kind != KEY_REFUSED) offer(l, path, "");
        if (key->keys) keys_offer(l, path, key->keys);
    }
}

static void contexts_offer(struct line *l) {
    struct context_list list;
    contexts_list(&list);
    for (size_t i = 0; i < list.count; i++)
        offer(l, list.names[i], "");
}

static void compose_services_offer(struct line *l) {
    struct service_client c = {0};
    struct project p = {.client = &c, .as_compose = true, .files = l->files};
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    (void)project_read_stack(&p, (struct stack_texts){0}, PROJECT_TOLERANT);
    for (const struct tree_item *item = p.stack.defined ? p.stack.defined->first : NULL; item; item = item->next)
        offer(l, item->key, "");
    project_done(&p);
    arena_done(&c.arena);
}

#define EVENT_CHOICE(type, ...) #type "|"

static void value_offer(struct line *l, const char *name) {
    if (!strcmp(name, "TYPE") && !strcmp(l->command->noun, "events")) choices_offer(l, EVENT_TYPES(EVENT_CHOICE));
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (!strcmp(values[i].name, name)) choices_offer(l, values[i].choices);
    if (strchr(name, '|') && islower((unsigned char)*name)) choices_offer(l, name);
    if (!strcmp(name, "KEY")) config_keys_each(offer, l);
    if (!strcmp(name, "CONTEXT")) contexts_offer(l);
    if (!strcmp(l->command->noun, "compose") && strstr(name, "SERVICE"))
        compose_services_offer(l);
    else
        ids_offer(l, name);
}

/* ---- behind the command ---- */

static void arguments_offer(const struct flag *flags, void *ctx);

/* The flags of conclave compose precede its verb, which is the word at this index. */
static void compose_verb_offer(struct line *l, int index) {
    for (const struct verb *c = l->all->rows; c < l->all->rows + l->all->count; c++) {
        if (!c->verb || strcmp(c->noun, "compose") != 0) continue;
        if (index == l->count) {
            offer(l, c->verb, c->help);
        } else if (!strcmp(c->verb, l->words[index])) {
            l->command = c;
            l->words += index + 1;
            l->count -= index + 1;
            verb_flags_visit(c, arguments_offer, l);
            return;
        }
    }
}

static void flags_offer(struct line *l, const struct flag *flags) {
    char word[VERB_NAME_MAX];
    for (const struct flag *f = flags; f->name; f++) {
        (void)snprintf(word, sizeof word, "--%.*s", flag_name_len(f), f->name);
        if (flag_is_shown(f)) offer(l, word, f->help);
    }
    offer(l, "--help", "show help for this command");
}

/* Finds the flag of "--name", "--name=VALUE" or "-n", if it takes a value. */
static const struct flag *flag_with_value(const struct flag *flags, const char *word) {
    size_t len = strcspn(word, "=");
    for (const struct flag *f = flags; f->name && len >= 2; f++) {
        bool named = word[1] == '-' ? len - 2 == (size_t)flag_name_len(f) && !strncmp(word + 2, f->name, len - 2)
                                    : len == 2 && word[1] == flag_letter(f);
        if (named) return f->type == FLAG_BOOL || f->type == FLAG_ABSENT || !f->value ? NULL : f;
    }
    return NULL;
}

static void arguments_offer(const struct flag *flags, void *ctx) {
    struct line *l = ctx;
    const struct flag *open = NULL; /* its value comes next */
    char name[VERB_NAME_MAX];
    bool flags_ended = false, awaits_verb = l->count && !l->command->verb && !strcmp(l->command->noun, "compose");
    int operands = 0;
    for (int i = 0; i < l->count; i++) {
        const char *word = l->words[i], *value = word;
        if (!open && (flags_ended || word[0] != '-' || !word[1])) {
            if (awaits_verb) {
                compose_verb_offer(l, i);
                return;
            }
            l->operand = word;
            flags_ended |= operands++ == verb_command_at(l->command);
        } else if (!open) {
            flags_ended = !strcmp(word, "--");
            open = flag_with_value(flags, word);
            value = strchr(word, '=');
            if (!value) continue;
            value++;
        }
        if (open && !strcmp(open->name, "master")) l->masters = value;
        if (open && !strcmp(open->name, "context")) l->context = value;
        if (open && !strcmp(open->name, "file,f") && strcmp(value, "-") != 0 && l->files.count < FLAG_LIST_MAX)
            l->files.items[l->files.count++] = value;
        open = NULL;
    }
    bool is_flag = !open && !flags_ended && *l->typed == '-';
    if (is_flag && strchr(l->typed, '=')) {
        open = flag_with_value(flags, l->typed);
        l->kept = open ? (int)strcspn(l->typed, "=") + 1 : 0;
    }
    if (open && (!strcmp(open->name, "set") || !strcmp(open->name, "unset")))
        keys_offer(l, "", compose_keys);
    else if (open)
        value_offer(l, strcmp(open->value, "ID") != 0 ? open->value : open->name); /* --task ID names a task */
    else if (is_flag)
        flags_offer(l, flags);
    else if (awaits_verb)
        compose_verb_offer(l, l->count);
    else if (verb_operand(l->command, operands, name))
        value_offer(l, name);
}

/* ---- the command ---- */

static void nouns_offer(const struct verbs *all, struct line *l) {
    char about[VERB_LIST_MAX];
    for (const struct verb *c = all->rows; c < all->rows + all->count; c++) {
        if (!verbs_noun_begins(all, c)) continue;
        verbs_of_noun(all, c->noun, about);
        offer(l, c->noun, *about ? about : c->help);
    }
    offer(l, "help", "show help for a command");
    if (*l->typed == '-') choices_offer(l, "--help|--version");
}

void completion_print(const struct verbs *all, int count, char **words) {
    bool help = count > 1 && !strcmp(words[0], "help");
    if (help) words++, count--;
    struct line l = {.all = all, .typed = count > 0 ? words[count - 1] : ""};
    if (count <= 1) {
        nouns_offer(all, &l);
        return;
    }
    for (const struct verb *c = all->rows; c < all->rows + all->count; c++) {
        if (!c->help || strcmp(c->noun, words[0]) != 0) continue;
        if (c->verb && count == 2) offer(&l, c->verb, c->help);
        if (c->verb ? count > 2 && !strcmp(c->verb, words[1]) : !l.command) l.command = c;
    }
    if (help || !l.command) return;
    int own = l.command->verb ? 2 : 1;
    l.words = words + own;
    l.count = count - own - 1;
    verb_flags_visit(l.command, arguments_offer, &l);
}
