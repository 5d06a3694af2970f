/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/job_context.h"

#include <stdlib.h>
#include <string.h>

#include "base/files/whole_file.h"
#include "wire/secrets/job_identity.h"

static bool line_read(const char *path, char *ret, size_t size) {
    if (!path || whole_file_read(path, ret, size, NULL) != 0) return false;
    ret[strcspn(ret, "\n")] = '\0';
    return *ret != '\0';
}

bool job_context_read(struct job_context *ret) {
    char current[MASTERS_MAX * ADDRESS_TEXT_MAX];
    const char *masters = getenv(JOB_MASTERS_VARIABLE), *token_path = getenv(JOB_TOKEN_FILE_VARIABLE);
    *ret = (struct job_context){.ca = getenv(JOB_CA_FILE_VARIABLE)};
    if (!masters) return false;
    if (line_read(getenv(JOB_MASTERS_FILE_VARIABLE), current, sizeof current)) masters = current;
    if (address_list_parse(masters, MASTER_HTTP_PORT, ADDRESS_URL, ret->masters, MASTERS_MAX, &ret->master_count, NULL))
        return false;
    return !token_path || line_read(token_path, ret->token, sizeof ret->token);
}
