/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/job.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/number.h"
#include "cli/slurm/job.h"

unsigned step_variable_number(const char *name, unsigned fallback) {
    const char *text = getenv(name);
    uint64_t number = fallback;
    if (text) (void)number_parse(text, strspn(text, "0123456789"), UINT32_MAX, &number);
    return (unsigned)number;
}

unsigned step_variable_list(const char *name, char *ret[STEP_NODES_MAX]) {
    const char *text = getenv(name);
    unsigned count = 0;
    if (!text || !*text) return 0;
    char *rest = strdup(text);
    CHECK(rest);
    while (rest && count < STEP_NODES_MAX)
        ret[count++] = strsep(&rest, ",");
    return count;
}

int step_job_read(struct step_job *ret, const char *program, struct err *err) {
    const char *peers = getenv("CONCLAVE_PEERS");
    size_t count = 0;
    (void)snprintf(ret->sandbox, sizeof ret->sandbox, "%s", program);
    char *name = strrchr(ret->sandbox, '/');
    if (name) *name = '\0';
    char *directory = strrchr(ret->sandbox, '/');
    if (!peers || !directory) return err_set(err, ERR_INVALID, "this program runs only within a multi-node job");
    ret->directory_fd = open(ret->sandbox, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (ret->directory_fd < 0) return err_sys(err, errno, "cannot open %.150s", ret->sandbox);
    *directory = '\0';
    if (address_list_parse(peers, 0, 0, ret->addresses, STEP_NODES_MAX, &count, err))
        return err_wrap(err, "CONCLAVE_PEERS");
    ret->count = (unsigned)count;
    ret->rank = step_variable_number("CONCLAVE_RANK", 0);
    ret->attempt = step_variable_number("CONCLAVE_ATTEMPT", 0);
    return ret->rank < ret->count ? 0 : err_set(err, ERR_INVALID, "CONCLAVE_RANK is not a member of CONCLAVE_PEERS");
}

/* ---- the key ---- */

int step_job_key_take(struct step_job *job, struct err *err) {
    char *text = getenv(SLURM_KEY_VARIABLE), first[STEP_KEY_BYTES + 1];
    if (!text || strlen(text) != 2 * sizeof job->key)
        return err_set(err, ERR_INVALID, "the job has no valid " SLURM_KEY_VARIABLE ": submit it again with sbatch");
    (void)snprintf(first, sizeof first, "%.*s", STEP_KEY_BYTES, text);
    bool valid = hex16_parse(first, job->key) && hex16_parse(text + STEP_KEY_BYTES, job->key + STEP_KEY_BYTES / 2);
    explicit_bzero(text, strlen(text));
    (void)unsetenv(SLURM_KEY_VARIABLE);
    return valid ? 0 : err_set(err, ERR_INVALID, SLURM_KEY_VARIABLE " is not hexadecimal");
}

/* The path of a sandbox is too long for a socket address. */
static struct sockaddr_un key_address(const struct step_job *job) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" STEP_KEY_SOCKET, job->directory_fd);
    return address;
}

int step_job_key_listen(const struct step_job *job, struct err *err) {
    const struct sockaddr_un address = key_address(job);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    int rc = err_sys(err, errno, "cannot create a socket in the sandbox");
    if (fd >= 0) (void)close(fd);
    return rc;
}

void step_job_key_send(const struct step_job *job, int listener) {
    struct ucred peer;
    socklen_t len = sizeof peer;
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0) return;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.uid == geteuid())
        (void)send(fd, job->key, sizeof job->key, MSG_NOSIGNAL | MSG_DONTWAIT);
    (void)close(fd);
}

int step_job_key_fetch(struct step_job *job, struct err *err) {
    const struct sockaddr_un address = key_address(job);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), rc = 0;
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address))
        rc = err_sys(err, errno, "cannot reach the step daemon on this node");
    else if (recv(fd, job->key, sizeof job->key, MSG_WAITALL) != (ssize_t)sizeof job->key)
        rc = err_set(err, ERR_FORBIDDEN, "only the job's own user can start steps");
    if (fd >= 0) (void)close(fd);
    return rc;
}

/* ---- files ---- */

bool step_job_has_file(const struct step_job *job, const char *name) {
    return faccessat(job->directory_fd, name, F_OK, 0) == 0;
}

void step_job_append(const struct step_job *job, const char *name, const char *text) {
    int fd = openat(job->directory_fd, name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (fd < 0) return;
    (void)dprintf(fd, "%s", text);
    (void)close(fd);
}
