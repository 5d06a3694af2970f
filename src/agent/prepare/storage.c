/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/storage.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/storage_fill.h"
#include "agent/prepare/tool.h"

#define MOUNT_SECONDS 60
#define ADDRESS       "addr="

typedef Conclave__Services__Storage Storage;

struct mounting {
    const Storage *storage;
    const char *point;
    const char *options; /* for mount(2); NULL: mount(8) is used */
    int output;          /* gets what mount(8) says */
};

const Storage *storage_of(const struct job *job, const struct container_volume *v) {
    for (size_t i = 0; v->kind == VOLUME_NAMED && i < job->order->n_storage; i++)
        if (!strcmp(job->order->storage[i]->name, v->source)) return job->order->storage[i];
    return NULL;
}

/* ---- without a helper, as Docker mounts ---- */

/* Returns false if the option is for the file system, and not for mount itself. */
static bool flag_take(const char *option, unsigned long *flags) {
    static const struct {
        const char *on, *off;
        unsigned long flag;
    } known[] = {{"ro", "rw", MS_RDONLY},
                 {"nosuid", "suid", MS_NOSUID},
                 {"nodev", "dev", MS_NODEV},
                 {"noexec", "exec", MS_NOEXEC},
                 {"sync", "async", MS_SYNCHRONOUS},
                 {"noatime", "atime", MS_NOATIME},
                 {"nodiratime", "diratime", MS_NODIRATIME},
                 {"relatime", "norelatime", MS_RELATIME},
                 {"strictatime", "nostrictatime", MS_STRICTATIME},
                 {"defaults", "_netdev", 0}};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        bool on = !strcmp(option, known[i].on);
        if (!on && strcmp(option, known[i].off) != 0) continue;
        *flags = on ? *flags | known[i].flag : *flags & ~known[i].flag;
        return true;
    }
    return false;
}

/* The kernel takes only numbers. Like Docker, this prefers IPv4. */
static int address_find(const char *name, char ret[NI_MAXHOST], struct err *err) {
    struct addrinfo *all = NULL;
    if (*name == '[') name = text_of("%.*s", (int)strcspn(name + 1, "]"), name + 1);
    int rc = getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);
    const struct addrinfo *found = all;
    while (found && found->ai_family != AF_INET)
        found = found->ai_next;
    if (!found) found = all;
    if (found) rc = getnameinfo(found->ai_addr, found->ai_addrlen, ret, NI_MAXHOST, NULL, 0, NI_NUMERICHOST);
    if (all) freeaddrinfo(all);
    return rc ? err_set(err, ERR_NOT_FOUND, "looking up %.100s on the agent's host: %s", name, gai_strerror(rc)) : 0;
}

static int kernel_mount(void *ctx, struct err *err) {
    const struct mounting *m = ctx;
    const char *data = NULL;
    char address[NI_MAXHOST] = "";
    unsigned long flags = 0;
    for (char *rest = text_of("%s", m->options); rest;) {
        const char *option = strsep(&rest, ",");
        if (flag_take(option, &flags)) continue;
        if (!strncmp(option, ADDRESS, strlen(ADDRESS))) {
            if (address_find(option + strlen(ADDRESS), address, err)) return err->code;
            option = text_of(ADDRESS "%s", address);
        }
        data = data ? text_of("%s,%s", data, option) : option;
    }
    if (mount(m->storage->device, m->point, m->storage->type, flags, data) == 0) return 0;
    if (errno == ENODEV)
        return err_set(err, ERR_NOT_FOUND,
                       "the agent's kernel does not support the %s file system; install the kernel module",
                       m->storage->type);
    return err_sys(err, errno, "mounting %.80s from %.60s", m->storage->device, address);
}

/* ---- either way ---- */

static bool has_option(const Storage *storage, const char *prefix) {
    return storage->options && strstr(text_of(",%s", storage->options), text_of(",%s", prefix));
}

/* These are the directories in which mount(8) looks. */
static bool has_helper(const char *type) {
    return access(text_of("/sbin/mount.%s", type), X_OK) == 0 ||
           access(text_of("/sbin/fs.d/mount.%s", type), X_OK) == 0 ||
           access(text_of("/sbin/fs/mount.%s", type), X_OK) == 0;
}

/* Returns the server of //SERVER/SHARE or SERVER:/PATH if the kernel cannot use it as it is, or NULL. */
static const char *device_server(const Storage *storage) {
    const char *type = storage->type, *device = storage->device, *path = strstr(device, ":/");
    if (!strcmp(type, "nfs") || !strcmp(type, "nfs4"))
        return path && path > device ? text_of("%.*s", (int)(path - device), device) : NULL;
    if (strcmp(type, "cifs") != 0 && strcmp(type, "smb3") != 0) return NULL;
    if (strspn(device, "/\\") != 2 || has_option(storage, "ip=")) return NULL;
    const char *server = text_of("%.*s", (int)strcspn(device + 2, "/\\"), device + 2);
    return strchr(server, ':') || !server[strspn(server, "0123456789.")] ? NULL : server;
}

/* Without a helper, mount(8) passes the server's name to the kernel, which cannot resolve it. */
static const char *kernel_options(const Storage *storage) {
    if (has_option(storage, ADDRESS)) return storage->options;
    const char *server = device_server(storage);
    if (!server || has_helper(storage->type)) return NULL;
    return text_of(ADDRESS "%s,%s", server, storage->options ? storage->options : "defaults");
}

static int program_exec(void *ctx, struct err *err) {
    const struct mounting *m = ctx;
    const Storage *s = m->storage;
    (void)dup2(m->output, STDERR_FILENO);
    (void)CRASH_POINT("mount",
                      execlp("mount", "mount", "--no-mtab", "-t", s->type, "-o", s->options ? s->options : "defaults",
                             "--source", s->device, "--target", m->point, (char *)NULL));
    return err_sys(err, errno, "cannot run mount (install it on this agent)");
}

/* The first line of mount(8) has the cause, behind the mount point. The last one only points to dmesg. */
static int cause_tell(const struct mounting *m, int rc, struct err *err) {
    char said[PATH_MAX + sizeof err->text] = "";
    if (pread(m->output, said, sizeof said - 1, 0) <= 0) return rc;
    const char *point = strstr(said, text_of("%s: ", m->point)), *cause = point ? point + strlen(m->point) + 2 : said;
    return err_set(err, rc, "%.*s", (int)strcspn(cause, "\n"), cause);
}

static bool is_mounted(const char *point) {
    struct statx st;
    return statx(AT_FDCWD, point, AT_STATX_DONT_SYNC, 0, &st) == 0 && st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

static int storage_mount(const struct job *job, const Storage *storage, const char *point, struct err *err) {
    struct mounting m = {storage, point, kernel_options(storage), memfd_create("mount", MFD_CLOEXEC)};
    job_progress(job, text_of("Mounting the volume %s from shared storage", storage->name));
    if (m.output < 0 || (mkdir(point, 0700) != 0 && errno != EEXIST))
        return err_sys(err, errno, "creating the mount point");
    int rc = tool_run(
        &(struct tool){
            .argv = ARGV("mount"), .run = m.options ? kernel_mount : program_exec, .ctx = &m, .seconds = MOUNT_SECONDS},
        err);
    if (rc == ERR_TIMEOUT)
        return err_set(err, rc,
                       "the storage server did not respond within %d s; check that it is reachable from this agent",
                       MOUNT_SECONDS);
    if (rc) return cause_tell(&m, rc, err);
    if (is_mounted(point)) return 0;
    return err_set(err, ERR_IO,
                   "the mount command exited without mounting the volume; remove options such as bg and nofail");
}

int storage_open(const struct job *job, const struct container_volume *v, const char *image, struct err *err) {
    const Storage *storage = storage_of(job, v);
    size_t number = 0;
    while (job->order->storage[number] != storage)
        number++;
    const char *point = text_of("%s/storage%zu", job->order->directory, number);
    int rc = is_mounted(point) ? 0 : storage_mount(job, storage, point, err); /* A task may have it at two paths. */
    if (rc) return rc;
    int root = path_open(AT_FDCWD, point, O_PATH | O_DIRECTORY, 0);
    if (root < 0) return err_sys(err, errno, "opening the directory");
    rc = v->read_only ? 0 : storage_fill(job, v, image, root, err);
    return rc ? rc : root;
}
