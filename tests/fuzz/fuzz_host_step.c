/* SPDX-License-Identifier: Apache-2.0
 * The input is read as the result file of a host's step. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/host_step/result.h"
#include "wire/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct step_result result;
    char *text = calloc(1, len + 1);
    CHECK(text);
    if (len) memcpy(text, data, len);
    if (step_result_parse(text, &result)) {
        CHECK(result.state >= HOST_STATE(RUNNING) && result.state <= HOST_STATE(FAILED));
        CHECK(utf8_text_valid((const uint8_t *)result.message, strlen(result.message)));
        CHECK(!strpbrk(result.message, "\n\033") && !strpbrk(result.version, "\n\033"));
    }
    free(text);
    return 0;
}
