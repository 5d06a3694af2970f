/* SPDX-License-Identifier: Apache-2.0
 * Gives the values of a file one spelling before files are merged, so that merging and the key readers can compare
 * them exactly. A value that is not recognized stays as it is, and its reader reports it. */
#include <ctype.h>

#include "services/compose/key_rows.h"
#include "services/compose/load.h"

enum spelling {
    LIST,    /* a single text means a list of one */
    KEYWORD, /* lowercase */
    OPTIONS, /* a text whose last field, after a colon, is a comma-separated list of keywords */
    SWITCH,  /* true or false */
    INTEGER  /* decimal, if YAML reads it as an integer */
};

static const struct rule {
    const char *path; /* each part is a list of keys joined by '|', or an asterisk for all keys or list entries */
    enum spelling spelling;
    const char *keywords; /* as for stack_is_among; NULL: any */
    unsigned field;       /* of OPTIONS, from 0 */
} rules[] = {
    {"services.*.cap_add|cap_drop|configs|depends_on|devices|expose|external_links|group_add|links|networks|ports|"
     "profiles|secrets|security_opt|volumes|volumes_from",
     .spelling = LIST},
    {"services.*.networks.*.aliases", .spelling = LIST},
    {"services.*.deploy.placement.constraints", .spelling = LIST},

    {"services.*.restart|pull_policy|x-stop-scope", .spelling = KEYWORD},
    {"services.*.network_mode", KEYWORD, .keywords = "|host|none|bridge|default|"},
    {"services.*.depends_on.*.condition", .spelling = KEYWORD},
    {"services.*.deploy.mode|endpoint_mode", .spelling = KEYWORD},
    {"services.*.deploy.restart_policy.condition", .spelling = KEYWORD},
    {"services.*.deploy.update_config|rollback_config.order|failure_action", .spelling = KEYWORD},
    {"services.*.ports.*.mode", .spelling = KEYWORD},
    {"services.*.volumes.*.type", .spelling = KEYWORD},
    {"volumes.*.driver_opts.type", KEYWORD, .keywords = "|tmpfs|nfs|nfs4|cifs|smb3|ceph|"},
    {"services.*.volumes.*", OPTIONS, "|ro|rw|nocopy|", .field = 2},
    {"services.*.volumes_from.*", OPTIONS, "|ro|rw|", .field = 1},
    {"volumes.*.driver_opts.o", OPTIONS, "|ro|rw|bind|rbind|", .field = 0},

    {"services.*.x-exclusive|x-run-write", .spelling = SWITCH},

    {"services.*.scale|pids_limit|cpu_quota|cpu_period|mem_limit|mem_reservation|shm_size", .spelling = INTEGER},
    {"services.*.healthcheck.retries", .spelling = INTEGER},
    {"services.*.ulimits|sysctls.*", .spelling = INTEGER},
    {"services.*.ulimits.*.soft|hard", .spelling = INTEGER},
    {"services.*.volumes.*.tmpfs.size", .spelling = INTEGER},
    {"services.*.deploy.replicas", .spelling = INTEGER},
    {"services.*.deploy.*.max_replicas_per_node|max_attempts|parallelism", .spelling = INTEGER},
    {"services.*.deploy.resources.*.memory|pids", .spelling = INTEGER},
};

static void keyword_lower(char *word, const char *keywords) {
    if (keywords && !stack_is_among(word, keywords)) return;
    for (; *word; word++)
        *word = (char)tolower((unsigned char)*word);
}

static void options_lower(char *text, const struct rule *rule) {
    for (unsigned i = 0; i < rule->field; i++) {
        text = strchr(text, ':');
        if (!text) return;
        text++;
    }
    while (text) {
        keyword_lower(strsep(&text, ","), rule->keywords);
        if (text) text[-1] = ',';
    }
}

static const char *text_respell(struct stack_reader *r, const struct tree *value, const struct rule *rule) {
    char *text = stack_format(r, "%s", value->text);
    if (rule->spelling == KEYWORD) keyword_lower(text, rule->keywords);
    if (rule->spelling == OPTIONS) options_lower(text, rule);
    if (rule->spelling == SWITCH && stack_is_among(text, YES)) return "true";
    if (rule->spelling == SWITCH && stack_is_among(text, NO)) return "false";
    if (rule->spelling != INTEGER || !value->bare) return text;
    const char *number = stack_bare_text(r, text);
    return number[strspn(number, "-0123456789")] ? text : number;
}

static void item_respell(struct stack_reader *r, struct tree_item *item, const struct rule *rule) {
    const struct tree *old = item->value;
    if (old->kind != TREE_TEXT || !*old->text || !stack_spend(r, item, strlen(old->text))) return;
    const char *text = text_respell(r, old, rule);
    if ((rule->spelling != LIST && !strcmp(text, old->text)) || !stack_corrects(r)) return;
    struct tree *value = stack_tree_new(r, TREE_LIST, NULL);
    if (rule->spelling == LIST) {
        value->tag = old->tag;
        stack_tree_put(r, value, NULL, item, old);
    } else {
        *value = *old;
        value->text = text;
    }
    item->value = value;
}

static bool part_matches(const char *part, const char *key) {
    if (*part == '*') return true;
    while (key) {
        size_t len = strcspn(part, "|.");
        if (!strncmp(part, key, len) && !key[len]) return true;
        if (part[len] != '|') break;
        part += len + 1;
    }
    return false;
}

static void rule_apply(struct stack_reader *r, const struct tree *tree, const struct rule *rule, const char *path) {
    const char *rest = strchr(path, '.');
    for (struct tree_item *item = tree->first; item; item = item->next) {
        if (!part_matches(path, item->key)) continue;
        if (rest)
            rule_apply(r, item->value, rule, rest + 1);
        else
            item_respell(r, item, rule);
    }
}

const struct tree *stack_respell(struct stack_reader *r, const struct tree *document) {
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        rule_apply(r, document, &rules[i], rules[i].path);
    return document;
}
