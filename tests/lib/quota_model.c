/* SPDX-License-Identifier: Apache-2.0 */
#include "quota_model.h"

const char *const model_kinds[MODEL_KINDS] = {"cpus", "mem", "gpus"};

static void sum_with(const struct model *model, int kind, int role, int64_t more, bool firm, struct model_sums *ret) {
    ret->unmet_all = 0;
    for (int r = 0; r < model->count; r++) {
        ret->held[r] =
            model->roles[r].own.of[kind] + (r == role ? more : 0) - (firm ? model->roles[r].evictable.of[kind] : 0);
        ret->unmet_below[r] = 0;
    }
    for (int r = model->count - 1; r >= 0; r--) {
        int parent = model->roles[r].parent;
        int64_t lacks = model->roles[r].guarantee.of[kind] - ret->held[r];
        ret->unmet[r] = lacks > ret->unmet_below[r] ? lacks : ret->unmet_below[r];
        *(parent == MODEL_NONE ? &ret->unmet_all : &ret->unmet_below[parent]) += ret->unmet[r];
        if (parent != MODEL_NONE) ret->held[parent] += ret->held[r];
    }
}

void model_sum(const struct model *model, int kind, struct model_sums *ret) {
    sum_with(model, kind, MODEL_NONE, 0, false, ret);
}

static int64_t shortfall(int64_t needed, int64_t there) {
    return needed > there ? needed - there : 0;
}

static bool any_evictable(const struct model *model, int kind) {
    for (int r = 0; r < model->count; r++)
        if (model->roles[r].evictable.of[kind]) return true;
    return false;
}

static enum model_verdict kind_judge(const struct model *model, int role, int kind, int64_t taken) {
    struct model_sums before, after;
    bool guaranteed = false;
    if (taken == 0) return MODEL_ALLOWED;
    sum_with(model, kind, role, 0, false, &before);
    sum_with(model, kind, role, taken, false, &after);
    for (int r = role; r != MODEL_NONE; r = model->roles[r].parent) {
        int64_t limit = model->roles[r].limit.of[kind];
        if (limit == MODEL_NONE) continue;
        if (after.held[r] > limit) return MODEL_OVER_LIMIT;
        guaranteed |= shortfall(after.unmet_below[r], limit - after.held[r]) >
                      shortfall(before.unmet_below[r], limit - before.held[r]);
    }
    if (model->borrows) return guaranteed ? MODEL_GUARANTEED : MODEL_ALLOWED;
    if (any_evictable(model, kind)) {
        sum_with(model, kind, role, 0, true, &before);
        sum_with(model, kind, role, taken, true, &after);
    }
    int64_t free_now = model->free.of[kind] > taken ? model->free.of[kind] : taken; /* it may be a crumb */
    guaranteed |= shortfall(after.unmet_all, free_now - taken) > shortfall(before.unmet_all, free_now);
    return guaranteed ? MODEL_GUARANTEED : MODEL_ALLOWED;
}

enum model_verdict model_judge(const struct model *model, int role, struct model_amount taken) {
    enum model_verdict verdict = MODEL_ALLOWED;
    for (int kind = 0; kind < MODEL_KINDS && verdict != MODEL_OVER_LIMIT; kind++) {
        enum model_verdict one = kind_judge(model, role, kind, taken.of[kind]);
        if (one != MODEL_ALLOWED) verdict = one;
    }
    return verdict;
}

struct model_amount model_most(const struct model *model, int role, struct model_amount whole) {
    for (int kind = 0; kind < MODEL_KINDS; kind++) {
        if (kind_judge(model, role, kind, whole.of[kind]) == MODEL_ALLOWED) continue;
        int64_t allowed = 0, refused = whole.of[kind];
        while (refused - allowed > 1) {
            int64_t middle = allowed + (refused - allowed) / 2;
            *(kind_judge(model, role, kind, middle) == MODEL_ALLOWED ? &allowed : &refused) = middle;
        }
        whole.of[kind] = allowed;
    }
    return whole;
}
