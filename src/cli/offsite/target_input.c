/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/offsite/target_input.h"

int target_input_open(const struct target_input *input, const char *url, struct arena *arena, struct opened_target *ret,
                      struct err *err) {
    conclave__backup__repository__init(&ret->repository);
    int rc = backup_url_parse(url, &ret->url, err);
    if (rc == 0) rc = backup_credentials_collect(url, &input->files, arena, &ret->repository.credentials, err);
    if (rc == 0) rc = recovery_key_read(input->key_file, ret->key, err);
    if (rc) return rc;
    backup_password(ret->key, NULL, ret->password);
    ret->repository.url = ret->url.text;
    ret->repository.generation = backup_key_generation(ret->key);
    ret->repository.password = ret->password;
    return 0;
}
