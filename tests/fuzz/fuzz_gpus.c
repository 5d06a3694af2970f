/* SPDX-License-Identifier: Apache-2.0
 * The driver's file about a card, and --gpu-devices. Exactly the cards that a list names can be given out. */
#include <stdlib.h>
#include <string.h>

#include "agent/task/gpus.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct gpu_list all = {.count = GPUS_MAX};
    struct gpu card = {0};
    struct gpu_variables told;
    struct err err;
    char *text = calloc(len + 1, 1);
    CHECK(text);
    if (len > 0) memcpy(text, data, len);
    if (gpu_information_parse(text, &card)) CHECK(card.minor < GPUS_MAX && !strchr(card.uuid, ','));
    for (card.minor = 0; card.minor < GPUS_MAX; card.minor++)
        all.cards[card.minor] = card;
    gpus_describe(&all, UINT64_MAX, false, &told);
    CHECK(*card.uuid ? strlen(told.visible) == sizeof told.visible - 1 : !strcmp(told.visible, told.indices));
    if (gpus_offer(&all, text, &err) == 0) {
        uint64_t given, count = (uint64_t)__builtin_popcountll(all.offered);
        CHECK(gpus_choose(&all, 0, count, &given) && given == all.offered);
        CHECK(!gpus_choose(&all, 0, count + 1, &given) && !gpus_choose(&all, all.offered, 1, &given));
    }
    free(text);
    return 0;
}
