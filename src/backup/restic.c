/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/restic.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup/subprocess.h"
#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/memory.h"

#define MINOR_VERSION_MIN    14
#define WORDS_MAX            24 /* of a command line, without its operands */
#define VARIABLES_MAX        16
#define MASTER_RESERVE_BYTES (64u << 20)

/* restic 0.14 waits forever for a server that accepts a request and does not respond. An idle Go process still reads a
 * few bytes, so only a larger amount counts as progress. */
#define STALL_BYTES    (64u << 10)
#define STALL_MS       600000
#define INIT_STALL_MS  60000
#define PROBE_STALL_MS 20000

/* The host's SSH configuration is ignored, because the credentials alone must be enough for a restore. */
#define SSH_OPTIONS                                                                                                    \
    "-F /dev/null -oBatchMode=yes -oIdentitiesOnly=yes -oStrictHostKeyChecking=yes -oUpdateHostKeys=no "               \
    "-oCheckHostIP=no -oGlobalKnownHostsFile=/dev/null -oLogLevel=ERROR -oConnectTimeout=20 -oServerAliveInterval=15"

struct run {
    struct restic *restic;
    const struct restic_command *command;
    struct diagnosis diagnosis;
    uint64_t bytes_read, progressed_ms;
    int aborted; /* the error for which restic was killed, or 0 */
};

int(restic_fail)(struct restic *r, Conclave__Backup__Failure failure, const char *fmt, ...) {
    char text[sizeof r->err.text];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    r->failure = failure;
    r->detail[0] = '\0';
    return err_set(&r->err, failure == FAILURE(DAMAGED) ? ERR_CORRUPT : ERR_IO, "%s", text);
}

char *restic_format(struct restic *r, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    size_t size = (size_t)vsnprintf(NULL, 0, fmt, ap) + 1;
    va_end(ap);
    char *text = arena_alloc(r->arena, size);
    if (!text) return "";
    va_start(ap, fmt);
    (void)vsnprintf(text, size, fmt, ap);
    va_end(ap);
    return text;
}

static char **arguments_build(struct restic *r, const struct restic_command *command) {
    char **argv = arena_alloc(r->arena, (WORDS_MAX + command->operand_count) * sizeof *argv);
    size_t count = 0;
    if (!argv) return NULL;
    argv[count++] = "restic";
    for (const char *const *word = command->words; *word; word++)
        argv[count++] = (char *)*word;
    if (!command->stop_at) argv[count++] = "--quiet";
    if (r->backend_option) argv[count++] = (char *)r->backend_option;
    argv[count++] = "--";
    CHECK(count < WORDS_MAX);
    for (size_t i = 0; i < command->operand_count; i++)
        argv[count++] = command->operands[i];
    argv[count] = NULL;
    return argv;
}

/* This work shares the cgroup of a master, which has no privilege to create another one. */
static bool runs_beside_master(const struct restic *r) {
    return r->request->operation == CONCLAVE__BACKUP__OPERATION__WRITE ||
           r->request->operation == CONCLAVE__BACKUP__OPERATION__RETAIN;
}

/* The cache lasts for one operation only. A permanent one would grow on every host, and could hide damage. */
static void environment_build(struct restic *r, bool without_key, char *ret[VARIABLES_MAX]) {
    const Conclave__Backup__Repository *repository = r->request->repository;
    const Conclave__Backup__Credentials *credentials = repository->credentials;
    const char *path = getenv("PATH");
    char name[BACKUP_REPOSITORY_NAME_BYTES];
    size_t count = 0;
    (void)backup_generation_name(repository->generation, without_key ? NULL : repository->role, name);
    ret[count++] = restic_format(r, "PATH=%s", path ? path : "/usr/bin:/bin");
    ret[count++] = restic_format(r, "HOME=%s", r->scratch.path);
    ret[count++] = restic_format(r, "TMPDIR=%s", r->scratch.path);
    ret[count++] = restic_format(r, "RESTIC_REPOSITORY=%s/%s", r->location, name);
    ret[count++] = restic_format(r, "RESTIC_PASSWORD=%s", without_key ? "none" : repository->password);
    /* Each busy thread has its own buffers and its own share of the CPU. */
    if (runs_beside_master(r)) ret[count++] = "GOMAXPROCS=1";
    for (size_t i = 0; credentials && i < credentials->n_variables; i++) {
        CHECK(count + 1 < VARIABLES_MAX);
        ret[count++] = restic_format(r, "%s=%s", credentials->variables[i]->name, credentials->variables[i]->value);
    }
    ret[count] = NULL;
}

static const char *secret_of(const struct restic *r, const char *name) {
    const char *value = backup_credential(r->request->repository->credentials, name);
    return value ? value : "";
}

static uint64_t stall_limit_ms(Conclave__Backup__Operation operation) {
    if (operation == CONCLAVE__BACKUP__OPERATION__PROBE) return PROBE_STALL_MS;
    return operation == CONCLAVE__BACKUP__OPERATION__INIT ? INIT_STALL_MS : STALL_MS;
}

static int limits_check(const struct run *run) {
    struct restic *r = run->restic;
    struct statvfs disk;
    if (r->monitor && !r->monitor->on_tick(r->monitor->ctx, r->bytes_read + run->bytes_read))
        return restic_fail(r, FAILURE(EXPIRED), "the operation was canceled, or its lease expired");
    if (clock_mono_ms() - run->progressed_ms > stall_limit_ms(r->request->operation))
        return restic_fail(r, FAILURE(UNREACHABLE),
                           "the backup target is not responding; check the server and the network");
    /* The kernel evicts the master's pages, and so stalls it, long before it kills restic. */
    if (runs_beside_master(r) && memory_left() < MASTER_RESERVE_BYTES)
        return restic_fail(
            r, FAILURE(OTHER),
            "restic was stopped, because the master is nearly out of memory; add memory, or raise its MemoryMax");
    if (run->command->restores && statvfs(run->command->directory, &disk) == 0 &&
        (uint64_t)disk.f_bavail * disk.f_frsize < r->request->min_free_bytes)
        return restic_fail(r, FAILURE(LOCAL_FULL), "this machine's disk is nearly full; free space on it");
    return 0;
}

static bool has_done_enough(const struct restic_command *command) {
    const struct buf *output = command->output;
    return command->stop_at && output && output->len &&
           memmem(output->data, output->len, command->stop_at, strlen(command->stop_at));
}

static bool on_tick(void *ctx, uint64_t bytes_read) {
    struct run *run = ctx;
    if (bytes_read == SUBPROCESS_BYTES_UNKNOWN) {
        run->progressed_ms = clock_mono_ms();
    } else if (bytes_read >= run->bytes_read + STALL_BYTES) {
        run->progressed_ms = clock_mono_ms();
        run->bytes_read = bytes_read;
    }
    run->aborted = limits_check(run);
    return !run->aborted && !run->diagnosis.give_up && !has_done_enough(run->command);
}

static void on_stderr(void *ctx, const char *data, size_t len) {
    struct run *run = ctx;
    diagnosis_feed(&run->diagnosis, data, len);
}

/* restic often exits before it has relayed why ssh failed, so ssh logs to a file. */
static void ssh_log_consume(const struct restic *r, struct diagnosis *d) {
    char text[4096];
    if (r->ssh_log_fd < 0) return;
    ssize_t len = pread(r->ssh_log_fd, text, sizeof text, 0);
    if (len > 0 && ftruncate(r->ssh_log_fd, 0) == 0 && d->failure == FAILURE(UNREACHABLE))
        diagnosis_feed(d, text, (size_t)len);
}

static int outcome_check(struct run *run, int status) {
    struct restic *r = run->restic;
    struct diagnosis *d = &run->diagnosis;
    diagnosis_feed(d, "\n", 1);
    ssh_log_consume(r, d);
    r->lost_packs = d->lost_packs;
    if (has_done_enough(run->command) && !d->give_up && d->failure != FAILURE(UNREACHABLE)) return 0;
    bool is_complete = !d->skipped || (run->command->skips_damaged && d->failure == FAILURE(DAMAGED));
    if (status == 0 && is_complete && !d->give_up) return 0;
    if (WIFSIGNALED(status) && !d->give_up)
        return restic_fail(r, FAILURE(OTHER),
                           "restic was terminated by signal %d; check whether the host ran out of memory",
                           WTERMSIG(status));
    Conclave__Backup__Failure failure = d->failure ? d->failure : FAILURE(OTHER);
    int rc = restic_fail(r, failure, "%s", diagnosis_advice(failure, r->url.backend));
    (void)snprintf(r->detail, sizeof r->detail, "%s", d->detail);
    return rc;
}

int restic_run(struct restic *r, const struct restic_command *command) {
    char *env[VARIABLES_MAX], directory[PATH_MAX];
    struct run run = {.restic = r, .command = command, .progressed_ms = clock_mono_ms()};
    run.diagnosis.secrets = RESTIC_WORDS(secret_of(r, "AWS_SECRET_ACCESS_KEY"), secret_of(r, "AWS_SESSION_TOKEN"),
                                         secret_of(r, "AWS_ACCESS_KEY_ID"), secret_of(r, "RESTIC_REST_PASSWORD"),
                                         r->rest_password, r->request->repository->password);
    const char *requested = command->directory ? command->directory : r->scratch.path;
    if (!realpath(requested, directory))
        return restic_fail(r, FAILURE(OTHER), "cannot open %s: %s", requested, strerror(errno));
    environment_build(r, command->without_key, env);
    const struct subprocess process = {.argv = arguments_build(r, command),
                                       .env = env,
                                       .directory = directory,
                                       .no_symlinks = command->restores,
                                       .output = command->output,
                                       .on_stderr = on_stderr,
                                       .on_tick = on_tick,
                                       .ctx = &run};
    if (r->arena->error) return restic_fail(r, FAILURE(OTHER), "out of memory");
    int status = 0, rc = limits_check(&run);
    if (rc) return rc;
    if (command->output) buf_clear(command->output);
    rc = subprocess_run(&process, &status, &r->err);
    r->bytes_read += run.bytes_read;
    if (rc == ERR_NOT_FOUND)
        return restic_fail(r, FAILURE(NO_RESTIC), "restic is not installed; install the restic package");
    if (rc) return restic_fail(r, FAILURE(OTHER), "%s", r->err.text);
    return run.aborted ? run.aborted : outcome_check(&run, status);
}

/* ssh closes inherited descriptors, so the path names the descriptor in this process. It also rejects a key that others
 * can read, or that lacks the final newline. */
static int memory_file_create(struct restic *r, const char *text, const char **ret_path) {
    char self[24] = "";
    CHECK(r->memory_fd_count < ARRAY_SIZE(r->memory_fds));
    int fd = memfd_create("credential", MFD_CLOEXEC);
    if (fd >= 0) r->memory_fds[r->memory_fd_count++] = fd;
    if (fd < 0 || fchmod(fd, 0600) != 0 || dprintf(fd, "%s\n", text) < 0 ||
        readlink("/proc/self", self, sizeof self - 1) < 0)
        return restic_fail(r, FAILURE(OTHER), "cannot pass the credentials to restic: %s", strerror(errno));
    *ret_path = restic_format(r, "/proc/%s/fd/%d", self, fd);
    return 0;
}

static int ssh_option_build(struct restic *r, const Conclave__Backup__Credentials *credentials) {
    const char *key = NULL, *hosts = NULL, *log = NULL;
    int rc = memory_file_create(r, credentials->ssh_key, &key);
    if (!rc) rc = memory_file_create(r, credentials->known_hosts, &hosts);
    if (!rc) rc = memory_file_create(r, "", &log);
    if (rc) return rc;
    r->ssh_log_fd = r->memory_fds[r->memory_fd_count - 1];
    r->ssh_options = restic_format(r, SSH_OPTIONS " -i %s -oUserKnownHostsFile=%s -oPort=%d -oUser=%s", key, hosts,
                                   r->url.port ? r->url.port : 22, r->url.user);
    r->backend_option =
        restic_format(r, "--option=sftp.command=ssh %s -E %s -s %s sftp", r->ssh_options, log, r->url.host);
    return 0;
}

static int backend_option_build(struct restic *r) {
    const Conclave__Backup__Credentials *credentials = r->request->repository->credentials;
    if (!credentials) return 0;
    if (r->url.backend == BACKUP_SFTP) return ssh_option_build(r, credentials);
    if (!credentials->ca_certificate) return 0;
    int rc = memory_file_create(r, credentials->ca_certificate, &r->ca_path);
    if (!rc) r->backend_option = restic_format(r, "--cacert=%s", r->ca_path);
    return rc;
}

const char *restic_url_escape(struct restic *r, const char *text) {
    char *escaped = arena_alloc(r->arena, 3 * strlen(text) + 1), *end = escaped;
    if (!escaped) return "";
    for (; *text; text++) {
        if (isalnum((unsigned char)*text) || strchr("-._~", *text))
            *end++ = *text;
        else
            end += snprintf(end, sizeof "%XX", "%%%02X", (unsigned char)*text);
    }
    *end = '\0';
    return escaped;
}

/* restic 0.14 accepts the login for a REST server only as part of the URL. */
static void location_build(struct restic *r) {
    r->location = r->url.text;
    r->rest_password = restic_url_escape(r, secret_of(r, "RESTIC_REST_PASSWORD"));
    if (!*r->rest_password) return;
    int scheme_len = (int)(strcspn(r->url.text, "/") + strlen("//"));
    r->location = restic_format(r, "%.*s%s:%s@%s", scheme_len, r->url.text,
                                restic_url_escape(r, secret_of(r, "RESTIC_REST_USERNAME")), r->rest_password,
                                r->url.text + scheme_len);
}

static int version_check(struct restic *r) {
    struct buf output;
    buf_init(&output, 4096);
    int rc = restic_run(
        r, &(struct restic_command){.words = RESTIC_WORDS("version"), .output = &output, .without_key = true});
    if (!rc && (!restic_version_parse(&output, &r->version) ||
                (r->version.major == 0 && r->version.minor < MINOR_VERSION_MIN)))
        rc = restic_fail(r, FAILURE(NO_RESTIC), "unsupported restic version '%s'; install restic 0.%d or later",
                         r->version.text, MINOR_VERSION_MIN);
    buf_done(&output);
    return rc;
}

int restic_open(struct restic *r) {
    const Conclave__Backup__Repository *repository = r->request->repository;
    r->scratch.lock_fd = r->ssh_log_fd = -1;
    if (backup_url_parse(repository->url, &r->url, &r->err) ||
        backup_target_check(repository->url, repository->credentials, &r->err) ||
        scratch_create(&r->scratch, r->request->work_directory, &r->err))
        return restic_fail(r, FAILURE(OTHER), "%s", r->err.text);
    location_build(r);
    int rc = version_check(r);
    return rc ? rc : backend_option_build(r);
}

/* restic creates a parent directory for its own user alone. A master must be able to create a repository in `roles`
 * too, after a key rotation, so a root agent hands that directory to the owner of the cluster repository. */
static void roles_directory_share(const struct restic *r) {
    struct stat cluster, roles;
    if (geteuid() != 0 || r->url.backend != BACKUP_DIRECTORY) return;
    const int target_fd = open(r->url.text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (target_fd < 0) return;
    const int fd = openat(target_fd, "roles", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &roles) == 0 && roles.st_uid == 0 &&
        fstatat(target_fd, "cluster", &cluster, AT_SYMLINK_NOFOLLOW) == 0 && cluster.st_uid != 0 &&
        fchown(fd, cluster.st_uid, (gid_t)-1) != 0)
        log_event(LOG_WARN, "backup_directory_not_shared", "error=\"%s\"", strerror(errno));
    if (fd >= 0) (void)close(fd);
    (void)close(target_fd);
}

void restic_close(struct restic *r) {
    roles_directory_share(r);
    while (r->memory_fd_count > 0)
        (void)close(r->memory_fds[--r->memory_fd_count]);
    if (r->scratch.lock_fd >= 0) scratch_remove(&r->scratch);
}
