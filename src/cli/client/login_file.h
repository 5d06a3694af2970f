/* SPDX-License-Identifier: Apache-2.0
 * A saved login. contexts.h describes where the files are stored. Each has mode 0600 and this format:
 *
 *   masters HOST:PORT,...
 *   token SECRET
 *   cluster HEX32      optional: the ID that the masters' certificates must name; restore and recovery keep it
 *   host MACHINE-ID    optional, after `cluster`: the login was made on the host of the only master
 *   the CA's certificate in PEM, unless the system's CAs are to be used
 *
 * Readers of PEM skip the first lines, so the file itself serves as the CA file. Older clients ignore the
 * optional lines. */
#ifndef CONCLAVE_CLI_CLIENT_LOGIN_FILE_H
#define CONCLAVE_CLI_CLIENT_LOGIN_FILE_H

#include <limits.h>
#include <stdbool.h>

#include "base/err.h"

struct login {
    char masters[2048];
    char token[384];
    char cluster[33], host[33]; /* or "" */
    bool has_ca;
    char path[PATH_MAX]; /* of the file that contains the CA certificate, if has_ca is set */
};

/* Reads the text of the file into all fields but the path. Pure. */
bool login_parse(const char *text, struct login *ret);
/* ERR_NOT_FOUND: the file does not exist. ERR_INVALID: it is damaged, or others can read it. */
int login_load(const char *path, struct login *ret, struct err *err);
/* Replaces the file at `path`. */
int login_save(const char *path, const struct login *login, struct err *err);

/* Sets `host` if the only master has this host's detected address, so that the login follows changes of it. */
void login_host_record(struct login *login);

/* Returns whether both cluster IDs are known and differ. */
bool login_cluster_differs(const struct login *login, const char *cluster);
/* Returns whether the login lists a master with this HOST:PORT. */
bool login_has_master(const struct login *login, const char *address);
/* Returns whether the login and the PEM file have a CA certificate in common. */
bool login_shares_ca(const struct login *login, const char *ca_path);
/* Whether two PEM files have a certificate with the same public key. */
bool ca_files_overlap(const char *path, const char *ca_path);

#endif
