/* SPDX-License-Identifier: Apache-2.0
 * What `conclave login` keeps in ~/.config/conclave/login, with mode 0600:
 *
 *   masters HOST:PORT,...
 *   token SECRET
 *   the CA's certificate in PEM, unless the system's CAs are to be used
 *
 * Readers of PEM skip the first lines, so the file itself serves as the CA file. */
#ifndef CONCLAVE_CLI_CLIENT_LOGIN_FILE_H
#define CONCLAVE_CLI_CLIENT_LOGIN_FILE_H

#include <limits.h>
#include <stdbool.h>

#include "base/err.h"

struct login {
    char masters[2048];
    char token[384];
    bool has_ca;
    char path[PATH_MAX];
};

/* Reads the text of the file into all fields but the path. Pure. */
bool login_parse(const char *text, struct login *ret);
/* ERR_NOT_FOUND: nobody has logged in. ERR_INVALID: the file is damaged, or others can read it. */
int login_load(struct login *ret, struct err *err);
/* Replaces the file. `ca_path` may be "". */
int login_save(const char *masters, const char *ca_path, const char *token, struct err *err);
int login_remove(struct err *err);

#endif
