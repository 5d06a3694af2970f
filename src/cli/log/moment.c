/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/moment.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cli/term/print.h"
#include "cli/term/when.h"

#define PROBE_ENTRIES  4    /* that are asked for at a time; few entries have no command */
#define CLOCK_SLACK_MS 5000 /* by which the clocks of two leaders may differ without a warning */

/* ---- reading ---- */

int moment_parse(const char *text, uint64_t now_wall_ms, struct moment *ret, struct err *err) {
    *ret = (struct moment){.is_time = true, .wall_ms = UINT64_MAX};
    if (!strcmp(text, "now") || when_parse(text, now_wall_ms, &ret->wall_ms)) return 0;
    ret->is_time = false;
    if (log_position_parse(text, &ret->position, NULL) == 0) return 0;
    return err_set(err, ERR_INVALID,
                   "invalid log position '%.40s': expected INDEX, INDEX.N, a UTC time such as 2026-12-18T10:30, an age "
                   "such as 3d, or now",
                   text);
}

/* ---- looking up ---- */

struct stamp {
    uint64_t wall_ms, cluster_ms;
};

static bool on_probed(void *ctx, const struct log_item *item) {
    if (item->command) *(struct stamp *)ctx = (struct stamp){item->command->wall_ms, item->command->cluster_ms};
    return !item->command;
}

/* Finds the times of the first command in entry `index` or behind it; wall_ms is UINT64_MAX if there is none. */
static int stamp_at(struct log_source *source, uint64_t index, struct stamp *ret, struct err *err) {
    int rc = 0;
    *ret = (struct stamp){.wall_ms = UINT64_MAX};
    for (; rc == 0 && ret->wall_ms == UINT64_MAX && index <= log_source_range(source)->last; index += PROBE_ENTRIES) {
        const struct log_filter filter = {.from = {.index = index, .whole = true},
                                          .to = {.index = index + PROBE_ENTRIES - 1, .whole = true}};
        rc = log_source_walk(source, &filter, on_probed, ret, err);
    }
    return rc;
}

/* The range of cluster times in which a wall time lies. Cluster time never runs faster than real time, so each entry
 * before that wall time gives an upper bound, and each later one a lower bound. */
struct bounds {
    int64_t earliest_ms, latest_ms;
};

/* Returns false if the entry's own time contradicts the bounds, which only a wrong clock explains. */
static bool bounds_narrow(struct bounds *b, const struct stamp *entry, uint64_t wall_ms) {
    const int64_t bound_ms = (int64_t)(entry->cluster_ms + wall_ms - entry->wall_ms);
    if (entry->wall_ms < wall_ms) {
        b->latest_ms = MIN(b->latest_ms, bound_ms);
        return (int64_t)(entry->cluster_ms - CLOCK_SLACK_MS) <= b->latest_ms;
    }
    b->earliest_ms = MAX(b->earliest_ms, bound_ms);
    return (int64_t)(entry->cluster_ms + CLOCK_SLACK_MS) >= b->earliest_ms;
}

/* Bisects for the first entry at or after `wall_ms`, and tells the time of that entry. */
static int bisect(struct log_source *source, uint64_t wall_ms, uint64_t *ret_index, uint64_t *ret_ms, struct err *err) {
    uint64_t low = log_source_range(source)->first, high = log_source_range(source)->last + 1;
    struct bounds bounds = {INT64_MIN, INT64_MAX};
    bool is_doubtful = false;
    char wall[32];
    *ret_ms = UINT64_MAX;
    while (wall_ms != UINT64_MAX && low < high) {
        uint64_t middle = low + (high - low) / 2;
        struct stamp found;
        int rc = stamp_at(source, middle, &found, err);
        if (rc) return rc;
        if (found.wall_ms != UINT64_MAX && !bounds_narrow(&bounds, &found, wall_ms)) is_doubtful = true;
        if (found.wall_ms < wall_ms) {
            low = middle + 1;
        } else {
            high = middle;
            *ret_ms = found.wall_ms;
        }
    }
    if (is_doubtful)
        fprintf(stderr,
                "conclave: warning: %s may select the wrong entry, because a leader's clock was wrong; use a position "
                "from conclave log ls instead\n",
                wall_text(wall_ms, wall));
    *ret_index = high;
    return 0;
}

int moment_find_begin(struct log_source *source, struct moment *m, struct err *err) {
    uint64_t found_ms, first = log_source_range(source)->first;
    char wall[32];
    if (!m->is_time) return 0;
    m->position.whole = true;
    int rc = bisect(source, m->wall_ms, &m->position.index, &found_ms, err);
    if (rc == 0 && m->position.index == first && first > 1 && found_ms != UINT64_MAX)
        fprintf(stderr, "conclave: note: the retained history starts at %s\n", wall_text(found_ms, wall));
    return rc;
}

int moment_find_end(struct log_source *source, struct moment *m, struct err *err) {
    uint64_t behind = 0, found_ms;
    char wanted[32], begins[32];
    if (!m->is_time) return 0;
    bool now = m->wall_ms == UINT64_MAX;
    int rc = bisect(source, now ? UINT64_MAX : m->wall_ms + 1, &behind, &found_ms, err);
    if (rc == 0 && behind > log_source_range(source)->last) rc = log_source_damage(source, err);
    if (rc) return rc;
    if (behind == 1) behind = 2; /* before the cluster began: entry 1 leaves the state empty */
    if (!now && behind <= log_source_range(source)->first)
        return err_set(err, ERR_NOT_FOUND, "no history is available for %s: the retained history starts at %s",
                       wall_text(m->wall_ms, wanted),
                       found_ms == UINT64_MAX ? "the last snapshot" : wall_text(found_ms, begins));
    m->position = (struct log_position){.index = behind - 1, .whole = true};
    return 0;
}
