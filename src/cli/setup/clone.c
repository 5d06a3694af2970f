/* SPDX-License-Identifier: Apache-2.0
 * `conclave clone reset` and `conclave clone adopt`: the operator's two decisions about a machine that shares its
 * identity with another one (agent/store/admission.h). Both can be repeated after an interruption. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/halt/command.h"
#include "agent/lifecycle/network_release.h"
#include "agent/replicas/take_down.h"
#include "agent/store/admission.h"
#include "base/log.h"
#include "base/text_file.h"
#include "cli/client/options.h"
#include "cli/setup/commands.h"
#include "cli/setup/this_host.h"
#include "cli/setup/unit.h"

#define AGENT_UNIT     "conclave-agent"
#define ARCHIVE_PREFIX "before-reset-"

#define WORK_DIR_FLAG(h)                                                                                               \
    {                                                                                                                  \
        "work-dir", FLAG_STRING, &(h).work, 1, 0, false, "DIR",                                                        \
            "work directory of a stopped agent that was not set up by conclave join"                                   \
    }

struct cloned_host { /* Its descriptors stay open until the process exits. */
    const char *work;
    bool packaged; /* The agent is the package's systemd unit. */
    struct settings settings;
    char configured_work[PATH_MAX];
    int work_fd, meta_fd, lock_fd; /* meta_fd is -1 if the directory has no identity */
};

static int host_open(struct cloned_host *h, struct err *err) {
    h->packaged = !h->work;
    if (h->packaged) {
        int rc = settings_read(SETTINGS_PATH, &h->settings, err);
        if (rc && rc != ERR_NOT_FOUND) return rc;
        const char *work = settings_get(&h->settings, "agent", "work-dir", NULL);
        if (!work) return err_set(err, ERR_INVALID, SETTINGS_PATH " does not set the agent's work-dir: use --work-dir");
        (void)snprintf(h->configured_work, sizeof h->configured_work, "%s", work);
        h->work = h->configured_work;
    }
    h->work_fd = open(h->work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (h->work_fd < 0) return err_sys(err, errno, "opening %.200s", h->work);
    h->meta_fd = -1;
    if (faccessat(h->work_fd, "meta/agent.uuid", F_OK, 0) != 0 && errno == ENOENT) return 0;
    h->meta_fd = openat(h->work_fd, "meta", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return h->meta_fd < 0 ? err_sys(err, errno, "opening %.200s/meta", h->work) : 0;
}

static int identity_require(const struct cloned_host *h, struct err *err) {
    if (h->meta_fd >= 0) return 0;
    return err_set(err, ERR_NOT_FOUND, "no agent identity found in %.150s: check the path, or start the agent",
                   h->work);
}

static int directory_lock(const struct cloned_host *h, struct err *err) {
    if (flock(h->lock_fd, LOCK_EX | LOCK_NB) == 0) return 0;
    return err_set(err, ERR_LOCKED, "an agent is running in %.150s: stop it first", h->work);
}

static int agent_exclude(struct cloned_host *h, struct err *err) {
    int rc = h->packaged ? unit_stop(AGENT_UNIT, err) : 0;
    if (rc) return rc;
    h->lock_fd = openat(h->meta_fd, "lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    return h->lock_fd < 0 ? err_sys(err, errno, "opening %.200s/meta/lock", h->work) : directory_lock(h, err);
}

CLI_COMMAND("clone", "adopt", clone_adopt_main, .help = "mark this host as the original machine rather than a clone",
            .about = "First shut down the other machine that has the same agent identity. The leader rejects this host "
                     "as long\nas that machine's agent is responding.");
int clone_adopt_main(int argc, char **argv) {
    static struct cloned_host h;
    const struct flag table[] = {WORK_DIR_FLAG(h), {0}};
    struct err err = {0};
    int rest, rc = usage_parse(table, argc, argv, &rest, &err);
    if (rc) return rc == FLAGS_HELP ? 0 : usage_error(&err);
    rc = host_open(&h, &err);
    if (rc == 0) rc = identity_require(&h, &err);
    if (rc == 0) rc = agent_exclude(&h, &err);
    if (rc == 0) rc = host_admission_adopt(h.meta_fd, &err);
    if (rc) return fail(&err);
    (void)close(h.lock_fd);
    if (h.packaged && unit_start(AGENT_UNIT, false, &err) != 0) return fail(&err);
    printf("The leader will accept this machine unless another agent with the same identity is still responding. %s "
           "conclave status.\n",
           h.packaged ? "Check" : "Start the agent, and check");
    return 0;
}

/* ---- reset ---- */

static int moves_first(const struct dirent *entry) {
    const char *name = entry->d_name;
    return *name != '.' && strcmp(name, "meta") != 0 && strcmp(name, "lost+found") != 0 &&
           strncmp(name, ARCHIVE_PREFIX, strlen(ARCHIVE_PREFIX)) != 0;
}

static int entry_move(const struct cloned_host *h, int archive_fd, const char *name, struct err *err) {
    if (renameat(h->work_fd, name, archive_fd, name) == 0 && fsync(archive_fd) == 0 && fsync(h->work_fd) == 0) return 0;
    return err_sys(err, errno, "moving %.120s/%.40s (unmount it if it is a mount point)", h->work, name);
}

/* The archive is inside the work directory, which may be a mount point. meta/ moves last, so that a new identity never
 * finds the volumes of the old one. */
static int directory_archive(const struct cloned_host *h, struct err *err) {
    char path[PATH_MAX + sizeof ARCHIVE_PREFIX + 8];
    struct dirent **entries = NULL;
    (void)snprintf(path, sizeof path, "%s/" ARCHIVE_PREFIX "XXXXXX", h->work);
    int archive_fd = mkdtemp(path) ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (archive_fd < 0) return err_sys(err, errno, "creating a directory in %.200s", h->work);
    printf("Moving the old data, including volumes, to %s. Delete it when you no longer need it.\n", path);
    int count = scandir(h->work, &entries, moves_first, alphasort);
    int rc = count < 0 ? err_sys(err, errno, "listing %.200s", h->work) : 0;
    for (int i = 0; i < count; i++) {
        if (rc == 0) rc = entry_move(h, archive_fd, entries[i]->d_name, err);
        free(entries[i]);
    }
    free(entries);
    if (rc == 0) rc = entry_move(h, archive_fd, "meta", err);
    (void)close(archive_fd);
    return rc;
}

static int identity_retire(struct cloned_host *h, bool force, struct err *err) {
    char machine_id[128];
    (void)text_file_read(AT_FDCWD, "/etc/machine-id", machine_id, sizeof machine_id);
    if (!force && !host_admission_is_clone(h->meta_fd, machine_id))
        return err_set(err, ERR_FORBIDDEN,
                       "this machine was not detected as a clone, so it may be the original. Check its address against "
                       "conclave status, or use --force");
    int rc = agent_exclude(h, err);
    if (rc) return rc;
    (void)flock(h->lock_fd, LOCK_UN); /* The cleanup would mistake the lock for a running agent. */
    rc = halt_run(h->work, NULL, false, err);
    if (rc) return rc;
    if (!network_release_all(h->work) || !replicas_take_down(h->work))
        return err_set(err, ERR_IO, "cannot release the agent's networks and devices: reboot the host and try again");
    rc = directory_lock(h, err);
    if (rc == 0 && h->packaged) rc = this_host_forget(&h->settings, err);
    return rc ? rc : directory_archive(h, err);
}

/* Other users can read the command line, so the token is wiped there. */
static int token_take(char *operand, char *ret, size_t size, struct err *err) {
    struct join_token_parts parts;
    (void)snprintf(ret, size, "%s", operand);
    memset(operand, 'x', strlen(operand));
    if (strcmp(ret, "-") == 0 || (join_token_parse(ret, &parts) && parts.agent)) return 0;
    return err_set(err, ERR_INVALID, "invalid agent join token; create one with conclave join-token create --agent");
}

CLI_COMMAND("clone", "reset", clone_reset_main, "[HOST [TOKEN]]",
            .help = "assign a new agent identity to a cloned host",
            .about = "Stops the host's tasks, moves the contents of the work directory into a subdirectory, and joins "
                     "the cluster\nas a new agent. No volume data is deleted. HOST is a master's address and TOKEN is "
                     "an agent join token.\nOmit both if you pass --work-dir.");
int clone_reset_main(int argc, char **argv) {
    static struct cloned_host h;
    const char *advertise = NULL;
    char token[2 * JOIN_TOKEN_BYTES] = "";
    bool force = false;
    const struct flag table[] = {
        WORK_DIR_FLAG(h),
        {"advertise", FLAG_STRING, &advertise, 1, 100, false, "HOST",
         "address or name that other hosts use to reach this host"},
        {"force", FLAG_BOOL, &force, 0, 0, false, NULL, "reset the machine even if it was not detected as a clone"},
        {0}};
    struct err err = {0};
    int rest, rc = usage_parse(table, argc, argv, &rest, &err);
    if (rc == 0 && (h.work ? argc != rest || advertise : argc != rest + 2))
        rc = err_set(&err, ERR_INVALID,
                     "specify either HOST and TOKEN (from conclave join-token create --agent) or --work-dir alone");
    if (rc == 0 && !h.work) rc = token_take(argv[rest + 1], token, sizeof token, &err);
    if (rc) return rc == FLAGS_HELP ? 0 : usage_error(&err);
    log_setup(LOG_WARN, "clone");
    rc = host_open(&h, &err);
    if (rc == 0 && !h.packaged) rc = identity_require(&h, &err);
    if (rc == 0 && h.packaged && settings_get(&h.settings, "master", "node", NULL))
        rc = err_set(&err, ERR_FORBIDDEN,
                     "cannot reset a host that runs a master: see Remove Conclave from a host in INSTALL.md");
    if (rc == 0 && h.meta_fd >= 0) rc = identity_retire(&h, force, &err);
    if (rc) return fail(&err);
    if (!h.packaged) {
        printf("Start the agent with its own address, host name and certificate. It registers as a new machine.\n");
        return 0;
    }
    char *words[] = {argv[0], argv[rest], token, (char *)"--agent", (char *)"--advertise", (char *)advertise, NULL};
    return join_main(advertise ? 6 : 4, words);
}
