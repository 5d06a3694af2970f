/* SPDX-License-Identifier: Apache-2.0 */
#include "services/compose/backup.h"

#include <string.h>

#include "base/nearest.h"
#include "base/number.h"
#include "services/body/numbers.h"
#include "services/compose/key_rows.h"
#include "services/compose/load.h"
#include "services/compose/storage.h"
#include "services/spec/cron.h"

#define IGNORED "this key is ignored; "
#define SHAPE_FAULT                                                                                                    \
    IGNORED "to enable snapshots, set it to true, a schedule, or a mapping with schedule, keep or max-pause"
#define FAULTS_MAX 3 /* in one note */

static bool is_scalar(const struct tree *value) {
    return value->kind != TREE_LIST && value->kind != TREE_MAP;
}

static bool is_option_name(const char *key) {
    return !strcmp(key, "schedule") || !strcmp(key, "keep") || !strcmp(key, "max-pause");
}

static bool is_option(const struct tree_item *item) {
    return is_option_name(item->key) && is_scalar(item->value);
}

static bool is_service_key(const char *name) {
    for (const struct stack_key *key = stack_service_keys; key->name; key++)
        if (!strcmp(key->name, name)) return true;
    return false;
}

static bool is_literal(const struct tree *value) {
    return is_scalar(value) && !(value->text && strchr(value->text, '$'));
}

/* Whether reading the value cannot fail. */
static bool has_only_literals(const struct tree *value) {
    for (const struct tree_item *item = value->first; item; item = item->next)
        if (!is_literal(item->value)) return false;
    return !is_scalar(value) || is_literal(value);
}

/* A mapping with other keys is a setting with a mistake, unless it can be the anchor of a service. Releases did not
 * read such a mapping, so one whose variables could fail a deployment is not read either. */
static bool has_setting_shape(const struct tree *value) {
    size_t options = 0, others = 0;
    bool is_safe = true;
    for (const struct tree_item *item = value->first; item; item = item->next) {
        if (!item->key || is_service_key(item->key)) return false;
        options += is_option(item);
        others += !is_option(item);
        is_safe = is_safe && has_only_literals(item->value);
    }
    if (others > 0) return options > 0 && is_safe;
    return value->kind == TREE_TEXT || options > 0 || value->tag == TAG_RESET;
}

bool stack_backup_key_check(struct stack_reader *r, const struct tree_item *item) {
    if (!item->key || strncmp(item->key, "x-", 2) != 0) return false;
    const struct tree *value = item->value;
    bool is_key = !strcmp(item->key, STACK_BACKUP_KEY);
    if (is_key && has_setting_shape(value)) return true;
    if (is_key)
        stack_note(r, item, STACK_BACKUP_KEY ": " SHAPE_FAULT);
    else if (value->kind == TREE_TEXT && stack_is_among(value->text, YES) &&
             nearest_distance(item->key, strlen(item->key), STACK_BACKUP_KEY, strlen(STACK_BACKUP_KEY)) <= 1)
        stack_note(r, item, "%.60s: " IGNORED "did you mean " STACK_BACKUP_KEY "?", item->key);
    return false;
}

static const char *text_of(struct stack_reader *r, const struct tree_item *item, const struct scope *variables) {
    const char *replaced = variables ? stack_interpolate(r, variables, NULL, item->value->text) : NULL;
    return replaced ? replaced : item->value->text;
}

/* Each of these returns the fault, or NULL. An empty text leaves the default. */

static const char *schedule_read(struct stack_reader *r, const char *text, struct stack_backup *ret) {
    struct cron cron;
    struct err err;
    if (!*text) return NULL;
    if (stack_is_among(text, "|hourly|daily|weekly|monthly|")) text = stack_format(r, "@%s", text);
    if (strlen(text) > BACKUP_SCHEDULE_MAX) return "the schedule is too long";
    if (cron_read(text, &cron, &err)) return stack_format(r, "invalid schedule '%.40s': %s", text, err.text);
    ret->schedule = text;
    return NULL;
}

static const char *keep_read(struct stack_reader *r, const char *text, struct stack_backup *ret) {
    uint64_t keep = 0;
    if (*text && (!compose_whole_read(text, BACKUP_KEEP_MAX, &keep) || keep == 0))
        return stack_format(r, "invalid keep '%.40s': must be a number of snapshots from 1 to %d", text,
                            BACKUP_KEEP_MAX);
    ret->keep = keep;
    return NULL;
}

static const char *pause_read(struct stack_reader *r, const char *text, struct stack_backup *ret) {
    uint64_t pause_ms = 0;
    if (*text && (!duration_parse(text, &pause_ms) || pause_ms == 0 || pause_ms > BACKUP_PAUSE_MAX_MS))
        return stack_format(r, "invalid max-pause '%.40s': must be a duration of up to %dm, such as 30s", text,
                            BACKUP_PAUSE_MAX_MS / 60000);
    ret->max_pause_ms = pause_ms;
    return NULL;
}

static const char *option_read(struct stack_reader *r, const struct tree_item *item, const struct scope *variables,
                               struct stack_backup *ret) {
    if (!is_option_name(item->key))
        return stack_format(r, "unknown option '%.40s': must be schedule, keep or max-pause", item->key);
    if (!is_scalar(item->value)) return stack_format(r, "invalid %s: must be a single value", item->key);
    const char *text = item->value->kind == TREE_TEXT ? text_of(r, item, variables) : "";
    if (!strcmp(item->key, "schedule")) return schedule_read(r, text, ret);
    return strcmp(item->key, "keep") ? pause_read(r, text, ret) : keep_read(r, text, ret);
}

/* The valid options take effect. Without any, nothing shows that the user wants snapshots. */
static struct stack_backup mapping_read(struct stack_reader *r, const struct tree *map, const struct scope *variables) {
    struct stack_backup backup = {.is_set = true, .enabled = true};
    const char *faults = NULL;
    size_t fault_count = 0;
    for (const struct tree_item *item = map->first; item; item = item->next) {
        const char *fault = option_read(r, item, variables, &backup);
        if (fault && ++fault_count <= FAULTS_MAX) faults = faults ? stack_format(r, "%s; %s", faults, fault) : fault;
    }
    if (!faults) return backup;
    if (!backup.schedule && !backup.keep && !backup.max_pause_ms)
        return (struct stack_backup){.fault = stack_format(r, IGNORED "%s", faults)};
    backup.is_lenient = true;
    backup.fault = stack_format(r, "%s ignored; %s", fault_count > 1 ? "some options are" : "an option is", faults);
    return backup;
}

static struct stack_backup text_read(struct stack_reader *r, const char *text) {
    struct stack_backup backup = {.is_set = true, .enabled = true, .is_lenient = true};
    if (stack_is_among(text, YES) || stack_is_among(text, NO))
        return (struct stack_backup){.is_set = true, .enabled = stack_is_among(text, YES)};
    const char *fault = schedule_read(r, text, &backup);
    if (backup.schedule) return backup;
    bool resembles_cron = fault && strpbrk(text, "*@");
    return (struct stack_backup){.fault = resembles_cron ? stack_format(r, IGNORED "%s", fault) : SHAPE_FAULT};
}

struct stack_backup stack_backup_read(struct stack_reader *r, const struct tree_item *parent,
                                      const struct scope *variables) {
    const struct tree_item *item = stack_find(parent, STACK_BACKUP_KEY);
    if (!item) return (struct stack_backup){0};
    if (!has_setting_shape(item->value)) return (struct stack_backup){.fault = SHAPE_FAULT};
    if (item->value->kind == TREE_MAP) return mapping_read(r, item->value, variables);
    return text_read(r, text_of(r, item, variables));
}

static bool is_cache(const struct tree_item *volume) {
    const struct tree_item *keep = stack_find(volume, "x-keep");
    return keep && keep->value->kind == TREE_TEXT && stack_is_among(keep->value->text, NO);
}

static void volume_read(struct stack_reader *r, const struct tree_item *declared) {
    const struct stack_backup *top = &r->stack->backup;
    struct stack_backup own = stack_backup_read(r, declared, NULL);
    if (own.enabled && (is_cache(declared) || stack_volume_place(r, declared) != VOLUME_ON_MACHINE))
        own = (struct stack_backup){.fault = IGNORED
                                    "caches, tmpfs volumes, host paths and shared storage have no snapshots"};
    if (own.fault)
        stack_note(r, stack_find(declared, STACK_BACKUP_KEY), "volumes.%.60s." STACK_BACKUP_KEY ": %s", declared->key,
                   own.fault);
    if (!own.is_set) return;
    if (own.enabled && !own.schedule) own.schedule = top->schedule;
    if (own.enabled && !own.keep) own.keep = top->keep;
    if (own.enabled && !own.max_pause_ms) own.max_pause_ms = top->max_pause_ms;
    for (struct stack_volume *v = r->stack->volumes; v && stack_spend(r, declared, 1); v = v->next)
        if (v->declared && !strcmp(v->key, declared->key)) v->backup = own;
}

void stack_backup_step(struct stack_reader *r) {
    const struct tree_item *volumes = stack_find(r->whole, "volumes");
    r->stack->backup = stack_backup_read(r, r->whole, NULL);
    if (r->stack->backup.fault)
        stack_note(r, stack_find(r->whole, STACK_BACKUP_KEY), STACK_BACKUP_KEY ": %s", r->stack->backup.fault);
    for (const struct tree_item *v = volumes ? volumes->value->first : NULL; v && v->key; v = v->next)
        volume_read(r, v);
}
