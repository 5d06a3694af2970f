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

#define IGNORED     "this key is ignored; "
#define SHAPE_FAULT IGNORED "to enable snapshots, set it to true, or to a mapping with schedule, keep or max-pause"

static bool is_option(const struct tree_item *item) {
    if (!item->key || item->value->kind == TREE_LIST || item->value->kind == TREE_MAP) return false;
    return !strcmp(item->key, "schedule") || !strcmp(item->key, "keep") || !strcmp(item->key, "max-pause");
}

static bool has_setting_shape(const struct tree *value) {
    for (const struct tree_item *item = value->first; item; item = item->next)
        if (!is_option(item)) return false;
    return value->kind == TREE_TEXT || value->first || value->tag == TAG_RESET;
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

/* Returns "" for a missing item. */
static const char *text_of(struct stack_reader *r, const struct tree_item *item, const struct scope *variables) {
    if (!item) return "";
    const char *replaced = variables ? stack_interpolate(r, variables, NULL, item->value->text) : NULL;
    return replaced ? replaced : item->value->text;
}

/* Returns the fault, or NULL. */
static const char *options_read(struct stack_reader *r, const struct tree_item *item, const struct scope *variables,
                                struct stack_backup *ret) {
    const char *schedule = text_of(r, stack_find(item, "schedule"), variables);
    const char *keep = text_of(r, stack_find(item, "keep"), variables);
    const char *pause = text_of(r, stack_find(item, "max-pause"), variables);
    struct cron cron;
    struct err err;
    if (stack_is_among(schedule, "|hourly|daily|weekly|monthly|")) schedule = stack_format(r, "@%s", schedule);
    if (strlen(schedule) > BACKUP_SCHEDULE_MAX) return IGNORED "the schedule is too long";
    if (*schedule && cron_read(schedule, &cron, &err))
        return stack_format(r, IGNORED "invalid schedule '%.40s': %s", schedule, err.text);
    if (*keep && (!compose_whole_read(keep, BACKUP_KEEP_MAX, &ret->keep) || ret->keep == 0))
        return stack_format(r, IGNORED "invalid keep '%.40s': must be a number of snapshots from 1 to %d", keep,
                            BACKUP_KEEP_MAX);
    if (*pause && (!duration_parse(pause, &ret->max_pause_ms) || ret->max_pause_ms == 0 ||
                   ret->max_pause_ms > BACKUP_PAUSE_MAX_MS))
        return stack_format(r, IGNORED "invalid max-pause '%.40s': must be a duration of up to %dm, such as 30s", pause,
                            BACKUP_PAUSE_MAX_MS / 60000);
    ret->schedule = *schedule ? schedule : NULL;
    return NULL;
}

struct stack_backup stack_backup_read(struct stack_reader *r, const struct tree_item *parent,
                                      const struct scope *variables) {
    const struct tree_item *item = stack_find(parent, STACK_BACKUP_KEY);
    struct stack_backup backup = {.is_set = true, .enabled = true};
    const char *fault = NULL;
    if (!item) return (struct stack_backup){0};
    if (!has_setting_shape(item->value)) {
        fault = SHAPE_FAULT;
    } else if (item->value->kind == TREE_MAP) {
        fault = options_read(r, item, variables, &backup);
    } else {
        const char *word = text_of(r, item, variables);
        backup.enabled = stack_is_among(word, YES);
        if (!backup.enabled && !stack_is_among(word, NO)) fault = SHAPE_FAULT;
    }
    if (fault) return (struct stack_backup){.fault = fault};
    return backup;
}

static bool is_cache(const struct tree_item *volume) {
    const struct tree_item *keep = stack_find(volume, "x-keep");
    return keep && keep->value->kind == TREE_TEXT && stack_is_among(keep->value->text, NO);
}

static void volume_read(struct stack_reader *r, const struct tree_item *declared) {
    const struct stack_backup *top = &r->stack->backup;
    struct stack_backup own = stack_backup_read(r, declared, NULL);
    if (own.enabled && (is_cache(declared) || stack_volume_place(r, declared) != VOLUME_ON_MACHINE))
        own.fault = IGNORED "caches, tmpfs volumes, host paths and shared storage have no snapshots";
    if (own.fault)
        stack_note(r, stack_find(declared, STACK_BACKUP_KEY), "volumes.%.60s." STACK_BACKUP_KEY ": %s", declared->key,
                   own.fault);
    if (own.fault || !own.is_set) return;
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
