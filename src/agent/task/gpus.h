/* SPDX-License-Identifier: Apache-2.0
 * Which GPUs a task gets, and what it is told of them. Masters only count GPUs; the agent chooses the cards.
 *
 * A card has two numbers. People and CUDA use its index, which is its place on the PCI bus. Its device is
 * /dev/nvidiaMINOR. A set of cards has a bit for each minor, which stays while the driver is loaded. Pure. */
#ifndef CONCLAVE_AGENT_TASK_GPUS_H
#define CONCLAVE_AGENT_TASK_GPUS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define GPUS_MAX      64 /* bounds both numbers */
#define GPU_UUID_TEXT sizeof "GPU-01234567-0123-0123-0123-0123456789ab"

struct gpu {
    unsigned minor;
    char uuid[GPU_UUID_TEXT]; /* "": the driver has not said it */
};

struct gpu_list {               /* all zero: the agent gives out no cards */
    const char *root;           /* of the driver's files; borrowed; "" for the host's root */
    struct gpu cards[GPUS_MAX]; /* all of the host, by index */
    unsigned count;
    uint64_t offered;
};

static inline uint64_t gpu_bit(const struct gpu *card) {
    return UINT64_C(1) << card->minor;
}

/* Reads a card's file `information` of the driver. Returns false if that has no minor below GPUS_MAX. */
bool gpu_information_parse(const char *text, struct gpu *ret);
/* Sets `offered` from "all", or from indices between commas. ERR_INVALID. */
int gpus_offer(struct gpu_list *g, const char *list, struct err *err);
/* Chooses so many offered cards that are not `held`. Returns false if there are too few. */
bool gpus_choose(const struct gpu_list *g, uint64_t held, uint64_t wanted, uint64_t *ret);

struct gpu_variables {
    char indices[GPUS_MAX * sizeof "63"];   /* CONCLAVE_GPUS */
    char visible[GPUS_MAX * GPU_UUID_TEXT]; /* CUDA_VISIBLE_DEVICES */
    bool by_uuid;                           /* that has UUIDs, and not numbers */
};
/* `alone`: the task can open no other card. CUDA then counts the given ones from 0. */
void gpus_describe(const struct gpu_list *g, uint64_t given, bool alone, struct gpu_variables *ret);

#endif
