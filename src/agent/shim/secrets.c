/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/secrets.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/shim/shim.h"
#include "base/buf.h"

static char texts[2u << 20]; /* as large as a frame; pages that are not touched cost nothing */

int shim_secrets_take(void) {
    if (fcntl(SHIM_FD_SECRETS, F_GET_SEALS) > F_SEAL_SEAL && fcntl(SHIM_FD_SECRETS, F_SETFD, FD_CLOEXEC) == 0)
        return SHIM_FD_SECRETS;
    (void)close(SHIM_FD_SECRETS);
    return -1;
}

/* A variable of the same name gives way. */
static int variable_set(struct spec_command *command, const char *variable) {
    size_t i = 0, len = strcspn(variable, "=") + 1;
    while (i < command->env_n && strncmp(command->env[i], variable, len) != 0)
        i++;
    if (i == SPEC_STRINGS_MAX) return errno = E2BIG, -1;
    if (i == command->env_n) command->env[++command->env_n] = NULL;
    command->env[i] = variable;
    return 0;
}

int shim_secrets_export(int fd, struct spec_command *command) {
    uint8_t head[SHIM_SECRETS_HEAD];
    if (pread(fd, head, sizeof head, 0) != (ssize_t)sizeof head) return errno = EIO, -1;
    size_t len = load_u32(head);
    if (len >= sizeof texts) return errno = E2BIG, -1;
    texts[len] = '\0';
    if (pread(fd, texts, len, sizeof head) != (ssize_t)len) return errno = EIO, -1;
    for (const char *at = texts; at < texts + len; at += strlen(at) + 1)
        if (variable_set(command, at) != 0) return -1;
    return 0;
}
