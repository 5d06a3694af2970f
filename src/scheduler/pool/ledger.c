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
    for (uint32_t i = 0, at = 0; i < amounts->count && l->count < QUOTA_NAMES_MAX; i++, at++) { /* as apply allows */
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

/* Then it counts in no sum, and its account is made when somebody asks for it. */
static bool is_blank(const struct role *role) {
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
        if (r->quota && !is_blank(r) && role_has_quota(r))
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

/* Derives the line's unmet guarantee, and hands the difference to the account above, which has to be next. */
static void line_settle(struct ledger *l, struct account *account, uint32_t i) {
    struct ledger_line *line = &account->lines[i];
    ledger_sum lacks = line->guarantee - (line->consumed + line->lent + line->kept);
    ledger_sum unmet = larger(lacks, line->below), firm = larger(lacks + line->evictable, line->firm_below);
    if (account->above) account->above->lines[i].below += unmet - line->unmet;
    *(account->above ? &account->above->lines[i].firm_below : &l->unmet[i]) += firm - line->firm_unmet;
    line->firm_unmet = firm;
    line->unmet = unmet;
}

bool ledger_follow(struct ledger *l, const struct state *state, struct account *account) {
    struct resources consumed = {0};
    bool less = false;
    for (; account; account = account->above) {
        const struct role *role = state_role(state, account->role);
        if (!role) break; /* its quota has ended, and the ledger is about to be made anew */
        role_consumed(role, &consumed);
        for (uint32_t i = 0; i < l->count; i++) {
            int64_t now = resources_amount(&consumed, l->names[i]);
            less |= now < account->lines[i].consumed;
            account->lines[i].consumed = now;
            line_settle(l, account, i);
        }
    }
    resources_done(&consumed);
    return less;
}

void ledger_lend(struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        l->lent[i] += milli;
        for (struct account *a = account; a; a = a->above) {
            a->lines[i].lent += milli;
            line_settle(l, a, i);
        }
    }
}

void ledger_keep(struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; account && i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        for (struct account *a = account; a; a = a->above) {
            a->lines[i].kept += milli;
            line_settle(l, a, i);
        }
    }
}

void ledger_free(struct ledger *l, const struct resources *resources, int sign) {
    for (uint32_t i = 0; l->guarantees && i < l->count; i++)
        l->free[i] += (ledger_sum)sign * resources_unreserved(resources, l->names[i]);
}

void ledger_evictable(struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; account && i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        for (struct account *a = account; a; a = a->above) {
            a->lines[i].evictable += milli;
            line_settle(l, a, i);
        }
    }
}

void ledger_leaving(const struct ledger *l, struct account *account, const struct resources *resources, int sign) {
    for (uint32_t i = 0; account && i < l->count; i++) {
        int64_t milli = sign * resources_unreserved(resources, l->names[i]);
        for (struct account *a = account; a; a = a->above)
            a->lines[i].leaving += milli;
    }
}

int64_t ledger_spare(const struct ledger *l, uint32_t line) {
    return amount_of(l->free[line] - l->unmet[line]);
}

/* ---- what a role may take ---- */

/* `slack` is that of the accounts between the role and this one. Copies that return to their rooms do not count each
 * other's, or two of them could wait for ever under a limit that was lowered. */
static ledger_sum limit_room(const struct ledger_line *line, ledger_sum slack, enum asking asking) {
    if (line->limit == UNLIMITED || asking == ASKING_INSTEAD) return UNLIMITED;
    ledger_sum room = line->limit - line->consumed;
    if (asking != ASKING_LATER) room -= line->lent;
    if (asking == ASKING_AGAIN) return room;
    if (asking == ASKING_SOON) room += line->leaving;
    if (asking == ASKING_ALONE) room += line->evictable;
    if (asking != ASKING_GROWN) room -= line->kept;
    ledger_sum unclaimed = slack + larger(room - line->below, 0);
    return unclaimed < room ? unclaimed : room;
}

static ledger_sum free_room(const struct ledger *l, uint32_t i, ledger_sum slack, enum asking asking) {
    if (l->unmet[i] == slack || asking == ASKING_AGAIN) return UNLIMITED;
    if (asking == ASKING_BORROW || asking == ASKING_SOON || asking == ASKING_ALONE) return UNLIMITED;
    ledger_sum spare = l->free[i] - l->unmet[i] + (asking == ASKING_LATER ? l->lent[i] : 0);
    if (asking == ASKING_GROWN) return spare + slack >= 0 ? UNLIMITED : 0;
    return slack + larger(spare, 0);
}

void ledger_allowance(const struct ledger *l, const struct account *account, enum asking asking,
                      struct allowance *ret) {
    ret->by_others = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        ledger_sum slack = 0, firm_slack = 0, most = UNLIMITED;
        for (const struct account *a = account; a; a = a->above) {
            ledger_sum room = limit_room(&a->lines[i], slack, asking);
            if (room < most) most = room;
            slack += a->lines[i].unmet - a->lines[i].below;
            firm_slack += a->lines[i].firm_unmet - a->lines[i].firm_below;
        }
        ledger_sum room = free_room(l, i, firm_slack, asking);
        ret->by_others |= (uint32_t)(room < most) << i;
        ret->milli[i] = amount_of(room < most ? room : most);
    }
}

uint32_t allowance_passed(const struct ledger *l, const struct allowance *allowance,
                          const struct resources *resources) {
    uint32_t lines = 0;
    for (uint32_t i = 0; i < l->count; i++)
        if (allowance->milli[i] < UNLIMITED && resources_unreserved(resources, l->names[i]) > allowance->milli[i])
            lines |= UINT32_C(1) << i;
    return lines;
}

/* ---- what a role may take back ---- */

const struct account *ledger_title(const struct ledger *l, const struct account *account, bool firm,
                                   const struct resources *resources) {
    ledger_sum slack[QUOTA_NAMES_MAX] = {0};
    for (; account; account = account->above) {
        bool named = false, covered = true;
        for (uint32_t i = 0; i < l->count; i++) {
            const struct ledger_line *line = &account->lines[i];
            int64_t needs = line->guarantee ? resources_unreserved(resources, l->names[i]) : 0;
            slack[i] += firm ? line->firm_unmet - line->firm_below : line->unmet - line->below;
            named |= needs > 0;
            covered &= needs <= slack[i];
        }
        if (named && covered) return account;
    }
    return NULL;
}

bool ledger_owed(const struct ledger *l, const struct account *account, struct allowance *ret) {
    bool any = false, enough = true;
    ret->by_others = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        ledger_sum slack = 0;
        bool named = false;
        for (const struct account *a = account; a; a = a->above) {
            named |= a->lines[i].guarantee > 0;
            slack += a->lines[i].firm_unmet - a->lines[i].firm_below;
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

bool ledger_shelters(const struct ledger *l, const struct account *account, const struct account *rival) {
    for (; account && !account_within(rival, account); account = account->above) {
        bool used = false, within = true;
        for (const struct ledger_line *line = account->lines; line < account->lines + l->count; line++) {
            if (line->guarantee == 0) continue;
            used |= line->evictable > 0;
            within &= line->consumed - line->leaving <= line->guarantee;
        }
        if (used && within) return true;
    }
    return false;
}
