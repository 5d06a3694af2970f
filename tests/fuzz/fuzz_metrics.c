/* SPDX-License-Identifier: Apache-2.0
 * conclave doctor reads the metrics of agents. Whatever they send, it gets a finite number or none. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/prometheus.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = calloc(1, size + 1);
    double value;
    CHECK(text);
    if (size) memcpy(text, data, size);
    if (prometheus_get(text, "up", &value)) CHECK(isfinite(value) && strstr(text, "up "));
    free(text);
    return 0;
}
