/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/backup_holds.h"

#include <string.h>
#include <sys/param.h>

#include "scheduler/state/state_private.h"
#include "wire/names.h"

#define HOUR_MS         UINT64_C(3600000)
#define SHRINK_BYTES    16384
#define HEX_DIGITS      "0123456789abcdefABCDEF"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* ---- holds ---- */

bool backup_is_held(const struct state *state, const struct point *point) {
    return state->cluster_ms < point->held_until_ms;
}

bool backup_has_shrunk(const struct point *earlier, const struct point *later) {
    return later->bytes < earlier->bytes / 2 && earlier->bytes - later->bytes >= SHRINK_BYTES;
}

uint64_t backup_hold_ms(const struct backup_target *target) {
    uint64_t hours = MAX(target->keep_last, UINT64_C(24) * target->keep_daily);
    hours = MAX(hours, UINT64_C(24) * 7 * target->keep_weekly);
    return MAX(hours, UINT64_C(24) * 31 * target->keep_monthly) * HOUR_MS;
}

/* A restore of earlier data can make the volume inherit a small backup, which must not hide a later, larger one. */
const struct point *volume_previous_backup(const struct state *state, const struct volume *volume) {
    const struct point *current = volume_backup(state, volume), *newest = NULL;
    if (current && current->id != volume->inherited_backup) return current;
    for (const struct point *p = NULL; (p = point_of_name_after(state, volume->role, volume->name, p));)
        if (point_is_current_backup(p) && !p->damaged && !p->staged && (!newest || point_is_newer(p, newest)) &&
            point_volume(state, p) == volume)
            newest = p;
    return current && (!newest || current->bytes >= newest->bytes) ? current : newest;
}

/* The newest hold always stays. Of the others, the smallest is the least likely to have data that exists nowhere
 * else. */
const struct point *volume_excess_hold(const struct state *state, const struct volume *volume) {
    const struct point *smallest = NULL, *last = NULL;
    unsigned count = 0;
    for (const struct point *p = NULL; (p = point_of_name_after(state, volume->role, volume->name, p));) {
        if (!backup_is_held(state, p) || point_volume(state, p) != volume) continue;
        if (last && (!smallest || last->bytes <= smallest->bytes)) smallest = last;
        last = p;
        count++;
    }
    return count > VOLUME_HOLDS_MAX ? smallest : NULL;
}

/* ---- pins ---- */

/* Commands accept a name in place of an abbreviated ID, so it must not look like one. */
static bool pin_name_valid(const char *name) {
    if (!*name) return true;
    if (strlen(name) > PIN_NAME_MAX || name[strspn(name, NAME_CHARACTERS)] || strchr("._-", *name)) return false;
    return name[strspn(name, HEX_DIGITS)] != '\0';
}

static const struct point *pin_name_owner(const struct state *state, const struct point *point, const char *name) {
    for (const struct point *p = NULL; *name && (p = point_of_name_after(state, point->role, point->name, p));)
        if (p != point && !strcmp(p->label, name)) return p;
    return NULL;
}

bool backup_pin_name_is_free(const struct state *state, const struct point *point, const char *name) {
    return pin_name_valid(name) && !pin_name_owner(state, point, name);
}

static unsigned team_pin_count(const struct state *state, const char *role) {
    char buffer[ID_BYTES_MAX + 1];
    const char *team = role_top_level(role, buffer);
    unsigned count = 0;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        count += p->pinned && role_within(p->role, team);
    return count;
}

int backup_pin_check(const struct state *state, const struct point *point, const char *name, struct err *err) {
    unsigned count = 0;
    if (!pin_name_valid(name))
        return err_set(err, ERR_INVALID,
                       "Invalid name: use up to %d letters, digits and ._- that are not all hexadecimal digits",
                       PIN_NAME_MAX);
    if (!point_is_backup(point))
        return err_set(err, ERR_EXISTS,
                       "Restore point " POINT_ID_FORMAT " is not a backup: see conclave volume history", point->id);
    if (point->earlier)
        return err_set(err, ERR_EXISTS,
                       "Backup " POINT_ID_FORMAT " precedes a key rotation: restore it with --as to keep its data",
                       point->id);
    if (point->damaged)
        return err_set(err, ERR_EXISTS, "Backup " POINT_ID_FORMAT " is damaged: pin another one", point->id);
    if (point->staged)
        return err_set(err, ERR_EXISTS,
                       "Backup " POINT_ID_FORMAT " awaits the uploads of its stack's other volumes: try again later",
                       point->id);
    const struct point *owner = pin_name_owner(state, point, name);
    if (owner)
        return err_set(err, ERR_EXISTS, "Backup " POINT_ID_FORMAT " has that name: unpin it, or choose another name",
                       owner->id);
    if (point->pinned) return 0;
    for (const struct point *p = NULL; (p = point_of_name_after(state, point->role, point->name, p));)
        count += p->pinned;
    if (count >= VOLUME_PINS_MAX)
        return err_set(err, ERR_LIMIT, "A volume can have at most %d pinned backups: unpin one", VOLUME_PINS_MAX);
    if (team_pin_count(state, point->role) >= TEAM_PINS_MAX)
        return err_set(err, ERR_LIMIT, "A role and its child roles can have at most %d pinned backups: unpin one",
                       TEAM_PINS_MAX);
    return 0;
}
