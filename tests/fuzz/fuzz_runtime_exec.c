/* SPDX-License-Identifier: Apache-2.0
 * The template of an OCI process: whatever it holds, an accepted copy has the nested command and its variable. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/shim/runtime_exec.h"
#include "base/check.h"

#define VARIABLE "\"A=1\"]"
#define END      ",\"args\":[\"true\"]}"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct spec nested = {.command = {.file = "true", .env = {"A=1"}, .env_n = 1}};
    char *text = NULL;
    size_t len = 0;
    if (size == 0) return 0;
    FILE *in = fmemopen((uint8_t *)data, size, "r"), *out = open_memstream(&text, &len);
    CHECK(in && out);
    bool whole = runtime_process_print(in, &nested, out);
    CHECK(fclose(in) == 0 && fclose(out) == 0);
    CHECK(!whole || (memmem(text, len, VARIABLE, strlen(VARIABLE)) && strcmp(text + len - strlen(END), END) == 0));
    free(text);
    return 0;
}
