/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/ledger.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static ledger_sum larger(ledger_sum a, ledger_sum b) {
    return a > b ? a : b;
}

static int64_t amount_of(ledger_sum sum) {
    return sum <= 0 ? 0 : sum < UNLIMITED ? (int64_t)sum : UNLIMITED;
}

/* ---- accounts ---- */

/* Returns l->count if there is none. Most roles name the same resources, so the search begins at a likely line. */
static uint32_t line_find(const struct ledger *l, const char *name, uint32_t likely) {
    for (uint32_t tried = 0, at = likely; tried < l->count; tried++, at++) {
        if (at >= l->count) at = 0;
        if (*l->names[at] == *name && !strcmp(l->names[at], name)) return at;
    }
    return l->count;
}

static void names_add(struct ledger *l, const struct resources_amounts *amounts) {
    /* Apply allows no more names. */
    for (uint32_t i = 0, at = 0; i < amounts->count && l->count < QUOTA_NAMES_MAX; i++, at++) {
        at = line_find(l, amounts->items[i].name, at);
        if (at < l->count) continue;
        memcpy(l->names[at], amounts->items[i].name, sizeof l->names[at]);
        l->least[l->count++] = resources_least_offered(l->names[at]);
    }
}

static struct account *account_make(struct ledger *l, const struct state *state, const struct role *role) {
    struct account *account = calloc(1, sizeof *account + l->count * sizeof *account->lines);
    CHECK(account);
    account->role = role->number;
    account->above = ledger_account(l, state, role->above);
    queue_init(&account->watchers);
    const struct resources_amounts *limit = &role->quota->limit, *guarantee = &role->quota->guarantee;
    for (uint32_t i = 0; i < l->count; i++)
        account->lines[i].limit = UNLIMITED;
    for (uint32_t i = 0, at = 0; i < limit->count; i++, at++)
        if ((at = line_find(l, limit->items[i].name, at)) < l->count) account->lines[at].limit = limit->items[i].milli;
    for (uint32_t i = 0, at = 0; i < guarantee->count; i++, at++)
        if ((at = line_find(l, guarantee->items[i].name, at)) < l->count)
            account->lines[at].guarantee = guarantee->items[i].milli;
    *(struct account **)slab_put(&l->accounts, role->number) = account;
    return account;
}

struct account *ledger_account(struct ledger *l, const struct state *state, uint32_t role) {
    for (const struct role *r = l->count ? state_role(state, role) : NULL; r; r = state_role(state, r->above)) {
        struct account **found = slab_get(&l->accounts, r->number);
        if (found) return *found;
        if (r->quota && role_has_quota(r)) return account_make(l, state, r);
    }
    return NULL;
}

/* Such a role counts in no sum, so its account is made only when somebody asks for it. */
static bool counts_in_no_sum(const struct role *role) {
    return !*role->guarantee && resources_empty(&role->used) && resources_empty(&role->reserved);
}

void ledger_open(struct ledger *l, const struct state *state) {
    *l = (struct ledger){0};
    slab_init(&l->accounts, sizeof(struct account *));
    if (state_quota_roles(state) == 0) return;
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));) {
        if (!r->quota) continue;
        names_add(l, &r->quota->guarantee);
        names_add(l, &r->quota->limit);
        l->guarantees |= r->quota->guarantee.count > 0;
    }
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));)
        if (r->quota && !counts_in_no_sum(r) && role_has_quota(r))
            (void)ledger_follow(l, state, ledger_account(l, state, r->number));
}

void ledger_done(struct ledger *l) {
    struct account **account;
    for (uint64_t role = 0; (account = slab_next(&l->accounts, role, &role)); role++)
        free(*account);
    slab_done(&l->accounts);
    *l = (struct ledger){0};
    slab_init(&l->accounts, sizeof(struct account *));
}

/* ---- sums ---- */

/* Derives the line's unmet guarantee, and hands the difference to the account above, which has to be updated next. */
static void line_update(struct ledger *l, struct account *account, uint32_t i) {
    struct ledger_line *line = &account->lines[i];
    ledger_sum lacks = line->guarantee - (line->consumed + line->allocated + line->set_aside);
    ledger_sum unmet = larger(lacks, line->below), regular = larger(lacks + line->preemptible, line->regular_below);
    if (account->above) account->above->lines[i].below += unmet - line->unmet;
    *(account->above ? &account->above->lines[i].regular_below : &l->unmet[i]) += regular - line->regular_unmet;
    line->regular_unmet = regular;
    line->unmet = unmet;
}

bool ledger_follow(struct ledger *l, const struct state *state, struct account *account) {
    struct resources consumed = {0};
    bool less = false;
    for (; account; account = account->above) {
        const struct role *role = state_role(state, account->role);
        if (!role) break; /* Its quota has ended, and the ledger is about to be made anew. */
        role_consumed(role, &consumed);
        for (uint32_t i = 0; i < l->count; i++) {
            int64_t now = resources_amount(&consumed, l->names[i]);
            less |= now < account->lines[i].consumed;
            account->lines[i].consumed = now;
            line_update(l, account, i);
        }
    }
    resources_done(&consumed);
    return less;
}

void ledger_add_allocated(struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        l->allocated[i] += milli;
        for (struct account *a = account; a; a = a->above) {
            a->lines[i].allocated += milli;
            line_update(l, a, i);
        }
    }
}

void ledger_add_set_aside(struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; account && i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        for (struct account *a = account; a; a = a->above) {
            a->lines[i].set_aside += milli;
            line_update(l, a, i);
        }
    }
}

void ledger_add_free(struct ledger *l, const struct resources *resources, int sign) {
    for (uint32_t i = 0; l->guarantees && i < l->count; i++)
        l->free[i] += (ledger_sum)sign * resources_unreserved(resources, l->names[i]);
}

void ledger_add_preemptible(struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; account && i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        for (struct account *a = account; a; a = a->above) {
            a->lines[i].preemptible += milli;
            line_update(l, a, i);
        }
    }
}

void ledger_add_terminating(const struct ledger *l, struct account *account, const struct resources *resources,
                            int sign) {
    for (uint32_t i = 0; account && i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        for (struct account *a = account; a; a = a->above)
            a->lines[i].terminating += milli;
    }
}

int64_t ledger_surplus(const struct ledger *l, uint32_t line) {
    return amount_of(l->free[line] - l->unmet[line]);
}

/* ---- headroom ---- */

/* `slack` is that of the accounts between the role and this one. Copies that restart in their slot reservations do not
 * count each other's, or two of them could wait for ever under a limit that was lowered. */
static ledger_sum limit_headroom(const struct ledger_line *line, ledger_sum slack, enum headroom_mode headroom_mode) {
    if (line->limit == UNLIMITED || headroom_mode == HEADROOM_REPLACEMENT) return UNLIMITED;
    ledger_sum left = line->limit - line->consumed;
    if (headroom_mode != HEADROOM_AFTER_OFFERS) left -= line->allocated;
    if (headroom_mode == HEADROOM_RESTART) return left;
    if (headroom_mode == HEADROOM_AFTER_TERMINATING) left += line->terminating;
    if (headroom_mode == HEADROOM_AFTER_PREEMPTIBLE) left += line->preemptible;
    if (headroom_mode != HEADROOM_RESTART_LARGER) left -= line->set_aside;
    ledger_sum unclaimed = slack + larger(left - line->below, 0);
    return unclaimed < left ? unclaimed : left;
}

static ledger_sum guarantee_headroom(const struct ledger *l, uint32_t i, ledger_sum slack,
                                     enum headroom_mode headroom_mode) {
    if (l->unmet[i] == slack || headroom_mode == HEADROOM_RESTART) return UNLIMITED;
    if (headroom_mode == HEADROOM_PREEMPTIBLE || headroom_mode == HEADROOM_AFTER_TERMINATING ||
        headroom_mode == HEADROOM_AFTER_PREEMPTIBLE)
        return UNLIMITED;
    ledger_sum surplus = l->free[i] - l->unmet[i] + (headroom_mode == HEADROOM_AFTER_OFFERS ? l->allocated[i] : 0);
    if (headroom_mode == HEADROOM_RESTART_LARGER) return surplus + slack >= 0 ? UNLIMITED : 0;
    return slack + larger(surplus, 0);
}

void ledger_headroom(const struct ledger *l, const struct account *account, enum headroom_mode headroom_mode,
                     struct headroom *ret) {
    ret->by_others = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        ledger_sum slack = 0, regular_slack = 0, most = UNLIMITED;
        for (const struct account *a = account; a; a = a->above) {
            ledger_sum left = limit_headroom(&a->lines[i], slack, headroom_mode);
            if (left < most) most = left;
            slack += a->lines[i].unmet - a->lines[i].below;
            regular_slack += a->lines[i].regular_unmet - a->lines[i].regular_below;
        }
        ledger_sum left = guarantee_headroom(l, i, regular_slack, headroom_mode);
        ret->by_others |= (uint32_t)(left < most) << i;
        ret->milli[i] = amount_of(left < most ? left : most);
    }
}

uint32_t headroom_exceeded(const struct ledger *l, const struct headroom *headroom, const struct resources *resources) {
    uint32_t lines = 0;
    for (uint32_t i = 0; i < l->count; i++)
        if (headroom->milli[i] < UNLIMITED && resources_unreserved(resources, l->names[i]) > headroom->milli[i])
            lines |= UINT32_C(1) << i;
    return lines;
}

/* ---- what a guarantee may preempt ---- */

const struct account *ledger_covering_guarantee(const struct ledger *l, const struct account *account, bool regular,
                                                const struct resources *resources) {
    ledger_sum slack[QUOTA_NAMES_MAX] = {0};
    for (; account; account = account->above) {
        bool named = false, covered = true;
        for (uint32_t i = 0; i < l->count; i++) {
            const struct ledger_line *line = &account->lines[i];
            int64_t needs = line->guarantee ? resources_unreserved(resources, l->names[i]) : 0;
            slack[i] += regular ? line->regular_unmet - line->regular_below : line->unmet - line->below;
            named |= needs > 0;
            covered &= needs <= slack[i];
        }
        if (named && covered) return account;
    }
    return NULL;
}

bool ledger_unmet_guarantee(const struct ledger *l, const struct account *account, struct headroom *ret) {
    bool any = false, enough = true;
    ret->by_others = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        ledger_sum slack = 0;
        bool named = false;
        for (const struct account *a = account; a; a = a->above) {
            named |= a->lines[i].guarantee > 0;
            slack += a->lines[i].regular_unmet - a->lines[i].regular_below;
        }
        ret->milli[i] = named ? amount_of(slack) : UNLIMITED;
        any |= slack > 0;
        enough &= ret->milli[i] >= l->least[i];
    }
    return any && enough;
}

bool account_within(const struct account *account, const struct account *above) {
    while (account && account != above)
        account = account->above;
    return account != NULL;
}

bool ledger_undercuts(const struct ledger *l, const struct account *account, const struct account *rival) {
    for (; account && !account_within(rival, account); account = account->above) {
        bool used = false, below = true;
        for (const struct ledger_line *line = account->lines; line < account->lines + l->count; line++) {
            if (line->guarantee == 0) continue;
            used |= line->preemptible > 0;
            below &= line->consumed - line->terminating < line->guarantee;
        }
        if (used && below) return true;
    }
    return false;
}

bool ledger_protects(const struct ledger *l, const struct account *account, const struct account *rival) {
    for (; account && !account_within(rival, account); account = account->above) {
        bool used = false, within = true;
        for (const struct ledger_line *line = account->lines; line < account->lines + l->count; line++) {
            if (line->guarantee == 0) continue;
            used |= line->preemptible > 0;
            within &= line->consumed - line->terminating <= line->guarantee;
        }
        if (used && within) return true;
    }
    return false;
}
