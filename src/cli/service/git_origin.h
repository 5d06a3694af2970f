/* SPDX-License-Identifier: Apache-2.0
 * Finds the git commit and repository that a stack is deployed from, and detects a change of repository or
 * directory. */
#ifndef CONCLAVE_CLI_SERVICE_GIT_ORIGIN_H
#define CONCLAVE_CLI_SERVICE_GIT_ORIGIN_H

#include "cli/service/project.h"

#define GIT_REPOSITORY_BYTES 200

struct git_origin { /* NULL: unknown */
    const char *commit, *repository;
    const char *directory; /* of the file, relative to the root of the repository, which is "." */
    bool dirty;            /* tracked files differ from the commit */
};

/* Runs git in the directory of a Compose file. A repository without a remote is identified by its first commit. */
struct git_origin git_origin_find(struct arena *arena, const char *path);

/* Reduces the URL of a remote to HOST/PATH in lowercase, which is the same for its SSH and HTTPS forms and contains no
 * credentials. False: the URL is empty, or its credentials cannot be told apart from the rest. */
bool git_remote_normalize(const char *url, char ret[GIT_REPOSITORY_BYTES]);

/* Call one of these before a command changes a stack. They warn if the stack was last deployed from another repository
 * or directory than that of the Compose file, and ask for confirmation on a terminal if both are known. ERR_EXISTS: it
 * was declined.
 *
 * If the command has read no file, the one in the current directory counts. If that file defines another stack, they
 * never ask, and warn only about the repository, after -p. */
int repository_check_project(const struct project *p, const char *stack);
int repository_check_service(struct service_client *c, const ServiceView *view);

#endif
