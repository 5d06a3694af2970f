/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/spawn_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/host/gpu_host.h"
#include "agent/shim/shim.h"

/* The tmpfs over the work directory is tiny, so writes fail with ENOSPC. Nobody would ever find a file there. */
#define COVER_OPTIONS "mode=0755,size=4k,nr_inodes=9"

/* Covers the host's directory with the task's own. The host's stays open as `as`: URIs are fetched from there. */
static int tmp_cover(const char *tmp, const char *target, int as) {
    int fd = open(target, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? 0 : -1; /* some hosts have no /var/tmp */
    int rc = dup2(fd, as) < 0 || mount(tmp, target, NULL, MS_BIND, NULL) != 0 ? -1 : 0;
    if (fd != as) (void)close(fd);
    return rc;
}

static int shm_cover(void) {
    if (mount("shm", "/dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777") == 0) return 0;
    return errno == ENOENT ? 0 : -1; /* a host without it */
}

/* Turns the path of a sandbox into that of the identity next to it. The buffer has space for that. */
static void identity_path_make(char *sandbox) {
    memcpy(strrchr(sandbox, '/') + 1, TASK_IDENTITY, sizeof TASK_IDENTITY);
}

/* Covers the work directory with an empty one, in which only the path to the sandbox is made. */
static int work_cover(const struct spawn *s) {
    char path[PATH_MAX];
    size_t directory = strlen(s->directory), len = strlen(s->sandbox);
    const char *below =
        s->sandbox[directory] ? s->sandbox + directory + 1 : "."; /* is still reached from where we are */
    if (len + sizeof TASK_IDENTITY >= sizeof path) return errno = ENAMETOOLONG, -1;
    memcpy(path, s->sandbox, len + 1);
    (void)umask(022); /* the task's user must get through, whatever umask the agent has */
    if (mount("work", s->work, "tmpfs", MS_NOSUID | MS_NODEV, COVER_OPTIONS) != 0) return -1;
    for (char *slash = path + strlen(s->work); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(path, 0755) != 0 && errno != EEXIST) return -1;
        *slash = '/';
    }
    if (mkdir(path, 0755) != 0 || mount(below, path, NULL, MS_BIND, NULL) != 0) return -1;
    if (!s->has_identity) return 0;
    identity_path_make(path);
    return mkdir(path, 0755) != 0 ? -1 : mount(path + directory + 1, path, NULL, MS_BIND, NULL);
}

/* Not even root can open a device on a mount with "nodev". An image's mounts of it inherit that. */
static int gpus_bar(const struct gpu_list *all, uint64_t own) {
    char device[GPU_PATH_MAX];
    for (unsigned i = 0; all && i < all->count; i++) {
        if (own & gpu_bit(&all->cards[i])) continue;
        gpu_host_device(all, &all->cards[i], device);
        int rc = mount(device, device, NULL, MS_BIND, NULL);
        if (rc == 0)
            rc = mount(NULL, device, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NODEV | MS_NOSUID | MS_NOEXEC, NULL);
        if (rc && errno != ENOENT) return -1;
    }
    return 0;
}

const char *spawn_mounts_make(const struct spawn *s) {
    /* Slave mounts follow the host's unmounts, unlike private ones, and keep the task's mounts off the host. */
    if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) return "setting mount propagation to slave";
    if (s->containment->own_proc && mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) != 0)
        return "mounting /proc";
    if (gpus_bar(s->containment->cards, s->cards) != 0) return "blocking access to other tasks' GPUs";
    const char *resolv_conf = s->resolv_conf ? s->resolv_conf : s->containment->resolv_conf;
    if (*resolv_conf && mount(resolv_conf, "/etc/resolv.conf", NULL, MS_BIND, NULL) != 0)
        return "mounting /etc/resolv.conf";
    if (s->containment->tmp && tmp_cover(s->tmp, "/tmp", SHIM_FD_TMP) != 0) return "mounting /tmp";
    if (s->containment->var_tmp && tmp_cover(s->tmp, "/var/tmp", SHIM_FD_VAR_TMP) != 0) return "mounting /var/tmp";
    if (s->containment->shm && shm_cover() != 0) return "mounting /dev/shm";
    return work_cover(s) != 0 ? "hiding the work directory" : NULL;
}
