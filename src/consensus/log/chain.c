/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/chain.h"

#include <string.h>

struct planner {
    const struct chain_log *ours;
    const struct entry_runs *const *sources;
    size_t n_sources;
};

void entry_runs_add(struct entry_runs *runs, struct entry_run run) {
    if (runs->n == CHAIN_RUNS_MAX) memmove(runs->items, runs->items + 1, --runs->n * sizeof run);
    runs->items[runs->n++] = run;
}

/* Finds our entries of a term. Returns false if we have none. */
static bool own_run(const struct planner *p, uint64_t term, struct entry_run *ret) {
    const struct entry_runs *runs = p->ours->runs;
    *ret = (struct entry_run){0};
    for (const struct entry_run *run = runs->items; run < runs->items + runs->n; run++) {
        if (run->term != term) continue;
        if (ret->first == 0) *ret = *run;
        ret->last = run->last;
    }
    return ret->first != 0;
}

/* Returns the run with this entry that begins first, or NULL. Of equal runs, the earlier source is preferred. */
static const struct entry_run *source_run(const struct planner *p, struct log_place entry, size_t *ret_source) {
    const struct entry_run *best = NULL;
    for (size_t s = 0; s < p->n_sources; s++)
        for (size_t i = 0; i < p->sources[s]->n; i++) {
            const struct entry_run *run = &p->sources[s]->items[i];
            if (run->term != entry.term || run->first > entry.index || run->last < entry.index) continue;
            if (best && best->first <= run->first) continue;
            best = run;
            *ret_source = s;
        }
    return best;
}

/* Returns the term of the entry before this one, or 0 if it is not certain. */
static uint64_t term_before(const struct planner *p, struct log_place entry) {
    struct entry_run own;
    if (own_run(p, entry.term, &own) && own.first < entry.index) return entry.term;
    for (size_t s = 0; s < p->n_sources; s++)
        for (size_t i = 0; i < p->sources[s]->n; i++) {
            const struct entry_run *run = &p->sources[s]->items[i];
            if (run->term != entry.term) continue;
            if (run->first < entry.index) return entry.term;
            if (run->first == entry.index && run->prev_term != 0) return run->prev_term;
        }
    return 0;
}

/* Walks back from the goal, which our log lacks. Returns false at a gap. */
static bool path_find(const struct planner *p, struct log_place goal, struct chain_step *ret) {
    *ret = (struct chain_step){.goal = goal, .prev = goal};
    while (ret->prev.index > 0) {
        const struct log_place entry = ret->prev;
        struct entry_run own;
        if (own_run(p, entry.term, &own) && own.last >= entry.index)
            return own.first <= entry.index && entry.index >= p->ours->floor;
        const struct entry_run *run = source_run(p, entry, &ret->source);
        if (!run) return false;
        const uint64_t first = own.last >= run->first ? own.last + 1 : run->first;
        ret->last = entry.index;
        ret->term = entry.term;
        ret->prev =
            (struct log_place){first - 1, first > 1 ? term_before(p, (struct log_place){first, entry.term}) : 0};
        if (first > 1 && ret->prev.term == 0) return false;
    }
    return p->ours->floor == 0;
}

static bool is_continued(const struct entry_runs *runs, size_t i) {
    const struct entry_run *run = &runs->items[i];
    return i + 1 < runs->n && run[1].first == run->last + 1 && run[1].prev_term == run->term;
}

bool chain_plan(const struct chain_log *ours, const struct entry_runs *const *sources, size_t n_sources,
                struct chain_step *ret) {
    const struct planner p = {ours, sources, n_sources};
    const struct entry_run *last = ours->runs->n ? &ours->runs->items[ours->runs->n - 1] : NULL;
    struct log_place best = last ? (struct log_place){last->last, last->term} : (struct log_place){0};
    bool found = false;
    for (size_t s = 0; s < n_sources; s++)
        for (size_t i = sources[s]->n; i-- > 0;) {
            const struct log_place goal = {sources[s]->items[i].last, sources[s]->items[i].term};
            struct chain_step step;
            if (is_continued(sources[s], i) || !log_place_before(best, goal) || !path_find(&p, goal, &step)) continue;
            *ret = step;
            best = goal;
            found = true;
        }
    return found;
}
