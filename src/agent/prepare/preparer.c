/* SPDX-License-Identifier: Apache-2.0
 * The preparer's program (agent/common/preparer.h). `conclave-prepare` gets a container ready, and
 * `conclave-prepare release` gives back its network. `conclave-prepare prune IMAGE...` runs in the directory of the
 * caches, and removes all other images that no task uses. `conclave-prepare shrink BYTES` runs there too, removes the
 * oldest of the images and files that no task uses, and fails if there are none. `conclave-prepare pull IMAGE` runs
 * beside an order, and only gets that image into the store. `conclave-prepare save IMAGE` downloads it into the working
 * directory instead. `conclave-prepare check` runs there too, and looks for reasons why the task of that order cannot
 * start.
 *
 * It works with two mount namespaces. The task's view hides the work directory and the host's /tmp, and the fetcher
 * runs there. The host's view has those covers removed, and images and volumes are opened there. The shim ends up with
 * the task's view for a plain command. With an image it keeps the host's, because the runtime makes a new root. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/prepare/bundle.h"
#include "agent/prepare/cache.h"
#include "agent/prepare/cni.h"
#include "agent/prepare/etc_files.h"
#include "agent/prepare/fetcher_program.h"
#include "agent/prepare/image_stack.h"
#include "agent/prepare/image_store.h"
#include "agent/common/image_user.h"
#include "agent/prepare/image_defaults.h"
#include "agent/prepare/link_local.h"
#include "agent/prepare/named_volume.h"
#include "agent/prepare/oci_process.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/secret_files.h"
#include "agent/prepare/stack_network.h"
#include "agent/prepare/start_check.h"
#include "agent/prepare/sysctl.h"
#include "agent/prepare/tool.h"
#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/shim/shim.h"
#include "base/text_file.h"
#include "base/files/tree.h"
#include "wire/container_values.h"
#include "wire/task_labels.h"

struct preparer {
    struct job job;
    int task_view;     /* a mount namespace; -1: this process is in it, or nobody needs it */
    const char *image; /* the path of its files, joined from its layers */
    json_t *process;
    json_t *writable; /* the VOLUMEs of the image that have no mount */
    struct mounts mounts;
};

static int view_open(void) {
    return open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
}

static bool is_covered(int fd) {
    return fcntl(fd, F_GETFL) >= 0 && (fcntl(fd, F_GETFL) & O_PATH);
}

static int views_split(struct preparer *p) {
    if (p->job.request.image && !p->job.order->command->n_uris) return 0;
    int shims = view_open();
    if (shims < 0 || unshare(CLONE_NEWNS) != 0) return -1;
    p->task_view = p->job.request.image ? view_open() : shims;
    if (p->task_view < 0) return -1;
    return p->job.request.image ? setns(shims, CLONE_NEWNS) : 0;
}

static int host_view_enter(struct preparer *p, struct err *err) {
    const Conclave__Prepare__Order *o = p->job.order;
    p->job.step = "set up the container's mounts";
    if (getppid() != 1) return err_set(err, ERR_FORBIDDEN, "the shim is not running in separate namespaces");
    if (views_split(p) != 0 || umount2(o->work, MNT_DETACH) != 0)
        return err_sys(err, errno, "unmasking the work directory");
    if (is_covered(SHIM_FD_TMP)) (void)umount2("/tmp", MNT_DETACH);
    if (is_covered(SHIM_FD_VAR_TMP)) (void)umount2("/var/tmp", MNT_DETACH);
    return 0;
}

static int stop_signal_save(const struct job *job, const char *name, struct err *err) {
    if (!name || !*name) return 0;
    if (!signal_number(name)) return err_set(err, ERR_INVALID, "its STOPSIGNAL '%.40s' " SIGNAL_RULE, name);
    const char *number = text_of("%d", signal_number(name));
    return file_replace(job->dir_fd, PREPARER_STOP_SIGNAL, number, strlen(number), false, err);
}

/* Takes user, command and stop signal from the image, and gives the sandbox to that user. */
static int image_read(struct preparer *p, const char *entry_path, struct err *err) {
    struct job *job = &p->job;
    struct buf text;
    buf_init(&text, IMAGE_CONFIG_MAX);
    int entry = path_open(AT_FDCWD, entry_path, O_PATH, 0), root = path_open(AT_FDCWD, p->image, O_PATH, 0);
    int rc = root < 0 ? err_sys(err, errno, "opening the root directory") : file_load(entry, "config.json", &text, err);
    if (rc) return rc;
    const json_t *whole = json_loadb((char *)text.data, text.len, 0, NULL), *config = json_object_get(whole, "config");
    if (!whole) return err_set(err, ERR_PARSE, "the image configuration is not valid JSON");
    const char *user = job->request.user ? job->request.user : json_string_value(json_object_get(config, "User"));
    if (job->request.user || !job->order->user) rc = image_user_find(root, user ? user : "", &job->user, err);
    if (rc == 0) rc = image_groups_add(root, job->request.groups.items, job->request.groups.n, &job->user, err);
    if (rc == 0 && chown(job->order->sandbox, job->user.uid, job->user.gid) != 0)
        rc = err_sys(err, errno, "setting the sandbox owner");
    if (rc == 0) rc = image_check_take(job, entry, err);
    if (rc == 0) rc = image_volumes_find(job, config, &p->writable, err);
    if (rc == 0 && (job->order->has_address || job->order->image_volumes)) image_ports_save(job, config);
    if (rc == 0) rc = stop_signal_save(job, json_string_value(json_object_get(config, "StopSignal")), err);
    return rc ? rc : oci_process_make(job, config, image_user_home(root, job->user.uid), &p->process, err);
}

static int image_get(struct preparer *p, struct err *err) {
    const char *entry;
    p->job.step = text_of("pull the image %.150s", p->job.request.image);
    int rc = image_store_get(&p->job, &entry, err);
    if (rc) return rc;
    p->job.step = text_of("use the image %.150s", p->job.request.image);
    p->job.image_key = basename(entry);
    rc = bundle_root_mount(&p->job, entry, &p->image, err);
    return rc ? rc : image_read(p, entry, err);
}

static int fetcher_start(void *ctx, struct err *err) {
    const struct preparer *p = ctx;
    const int passed[] = {SHIM_FD_TMP, SHIM_FD_VAR_TMP, PREPARER_FD_CACHE};
    for (size_t i = 0; i < sizeof passed / sizeof *passed; i++)
        (void)fcntl(passed[i], F_SETFD, 0);
    if ((p->task_view >= 0 && setns(p->task_view, CLONE_NEWNS) != 0) || fchdir(p->job.dir_fd) != 0)
        return err_sys(err, errno, "starting the fetcher");
    return fetcher_exec(ARGV(FETCHER_NAME, text_of("%u", p->job.user.uid), text_of("%u", p->job.user.gid)), err);
}

static int uris_fetch(struct preparer *p, struct err *err) {
    p->job.step = "fetch the task's files";
    return tool_run(
        &(struct tool){.argv = ARGV("the fetcher"), .run = fetcher_start, .ctx = p, .seconds = TOOL_SECONDS_LONG}, err);
}

static int network_join(struct preparer *p, struct err *err) {
    const struct container_request *r = &p->job.request;
    struct cni_result network = {.address = ""};
    if (p->job.order->has_address) {
        p->job.step = "join the stack's networks";
        int rc = stack_network_join(&p->job, &network, err);
        if (rc) return rc;
    } else if (p->job.order->confined && r->network && !strcmp(r->network, NETWORK_OF_STACK)) {
        return err_set(err, ERR_INVALID, "only stack services can join the network " NETWORK_OF_STACK);
    } else if (r->network && strcmp(r->network, NETWORK_NONE) != 0) {
        p->job.step = text_of("join the network %s", r->network);
        job_progress(&p->job, text_of("Joining the network %s", r->network));
        int rc = cni_add(&p->job, &network, err);
        if (rc) return rc;
    }
    p->job.step = "write the container's files in /etc";
    return r->image || r->network || r->hostname ? etc_files_add(&p->job, &network, &p->mounts, err) : 0;
}

/* The agent adds the rules while the image is prepared (agent/network/storage_guard.h), so this rarely waits. */
static int storage_guard_await(struct job *job, struct err *err) {
    char answer[100];
    job->step = "restrict the task's access to storage servers";
    while (!text_file_read(job->dir_fd, PREPARER_GUARDED, answer, sizeof answer))
        (void)usleep(5000);
    if (!strcmp(answer, PREPARER_GUARDED_OK)) return 0;
    return err_set(err, ERR_IO, "%s; check that the agent's kernel supports nftables with NAT", answer);
}

static int task_view_finish(struct preparer *p, struct err *err) {
    uint64_t shm = p->job.request.shm_bytes;
    if (setns(p->task_view, CLONE_NEWNS) != 0) return err_sys(err, errno, "entering the task's mount namespace");
    if (shm && mount("shm", "/dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, text_of("mode=1777,size=%" PRIu64, shm)) != 0)
        return err_sys(err, errno, "mounting /dev/shm");
    return mounts_attach(&p->job, &p->mounts, err);
}

/* The runtime creates a missing working directory, but not the missing target of a symbolic link. */
static void working_directory_provide(const struct preparer *p) {
    const struct root_view view = root_view_make(&p->job, &(struct task_root){p->image, p->process, p->writable}, NULL);
    const char *directory = json_string_value(json_object_get(p->process, "cwd"));
    const char *real = root_view_resolve(&view, directory);
    if (real && strcmp(real, directory) != 0 && root_view_kind(&view, real) == FILE_MISSING)
        (void)path_make(path_open(AT_FDCWD, p->image, O_PATH, 0), real, false, &(struct job_user){0});
}

/* A restarted task runs the same build as before, even if it looked a tag up then. It gets a new writable layer, like
 * the copy that the masters would start. */
static int previous_run_clear(struct job *job, struct err *err) {
    static Conclave__Prepare__Order order;
    static char digest[2 * IMAGE_DIGEST_TEXT];
    order = *job->order;
    if (text_file_read(job->dir_fd, PREPARER_DIGEST, digest, sizeof digest) && image_digest_valid(digest))
        order.image_digest = digest;
    job->order = &order;
    job->step = "remove the files of the previous run";
    (void)unlinkat(job->dir_fd, RUNTIME_BUNDLE, AT_REMOVEDIR);
    int task_fd = path_open(AT_FDCWD, text_of("%s/..", order.sandbox), O_RDONLY | O_DIRECTORY, 0);
    if (task_fd < 0) return err_sys(err, errno, "opening the task's directory");
    int rc = tree_remove(task_fd, TASK_LAYER, err);
    (void)close(task_fd);
    return rc;
}

static int prepare(struct preparer *p, struct err *err) {
    int rc = job_open(&p->job, err);
    bool restarted = rc == 0 && faccessat(p->job.dir_fd, PREPARER_RESTARTED, F_OK, 0) == 0;
    if (rc == 0) rc = secrets_read(&p->job, err);
    bool mounts = rc == 0 && container_needs_mounts(&p->job.request);
    if (mounts) rc = host_view_enter(p, err);
    if (rc == 0 && p->job.request.image && restarted) rc = previous_run_clear(&p->job, err);
    if (rc == 0 && p->job.request.image) rc = image_get(p, err);
    if (rc == 0 && p->job.order->command->n_uris && !restarted) rc = uris_fetch(p, err); /* The sandbox is kept. */
    if (rc || !mounts) return rc;
    rc = network_join(p, err);
    if (rc == 0 && p->job.order->confined) rc = link_local_bar(&p->job, err);
    if (rc == 0 && p->job.order->storage_guarded) rc = storage_guard_await(&p->job, err);
    if (rc == 0) rc = sysctls_set(&p->job, err);
    if (rc == 0) rc = mounts_open(&p->job, p->image, &p->mounts, err);
    if (rc) return rc;
    p->job.step = "set up the container";
    if (p->image) working_directory_provide(p);
    return p->image ? bundle_make(&p->job, p->process, p->writable, &p->mounts, err) : task_view_finish(p, err);
}

/* The order may be torn after a power cut. The next pull or download then tidies up instead. */
static void caches_tidy(struct job *job) {
    struct cache cache;
    struct err err;
    if (access(PREPARER_PROGRESS, F_OK) != 0 || job_open(job, &err) != 0) return;
    int fd = path_open(AT_FDCWD, text_of("%s/" CACHE_DIRECTORY, job->order->work), O_PATH, 0);
    if (fd < 0 || dup2(fd, PREPARER_FD_CACHE) < 0) return;
    if (cache_open("images", -1, job->order->image_store_bytes, &cache, &err) == 0) cache_trim(&cache);
    if (cache_open("files", -1, job->order->fetch_cache_bytes, &cache, &err) == 0) cache_trim(&cache);
}

static int release(struct job *job, struct err *err) {
    int rc = cni_release(err);
    caches_tidy(job);
    (void)unlink(PREPARER_PROGRESS);
    job->step = "release the container's network";
    return rc;
}

static int prune(struct job *job, char *const *kept, struct err *err) {
    int fd = path_open(AT_FDCWD, ".", O_PATH, 0);
    job->step = "prune the images";
    if (fd < 0 || dup2(fd, PREPARER_FD_CACHE) < 0) return err_sys(err, errno, "opening the caches");
    return image_store_prune(kept, err);
}

/* Gets an image into the store without a shim. Without `ret_entry`, it saves the image instead. */
static int image_get_early(struct job *job, const char **ret_entry, struct err *err) {
    job->optional = true;
    tools_die_with_parent();
    const char *caches = text_of("%s/" CACHE_DIRECTORY, job->order->work);
    if (dup2(open(caches, O_RDONLY | O_DIRECTORY | O_CLOEXEC), PREPARER_FD_CACHE) < 0)
        return err_sys(err, errno, "opening the caches");
    return ret_entry ? image_store_get(job, ret_entry, err) : image_store_save(job, err);
}

static int pull(struct job *job, const char *image, bool saves, struct err *err) {
    const char *entry;
    int rc = job_open(job, err);
    if (rc == 0) rc = secrets_read(job, err);
    if (rc) return rc;
    job->step = text_of("pull the image %.150s", image);
    job->request.force_pull = job->order->image_digest && !*job->order->image_digest;
    job->request.image = image;
    stack_verify_layers();
    rc = image_get_early(job, saves ? NULL : &entry, err);
    if (rc == 0 || !disk_room_lacked(err)) return rc;
    (void)dprintf(STDERR_FILENO, "%s\n", err->text);
    _exit(PREPARER_EXIT_NO_SPACE);
}

/* Reads the image as a launch does, but in a private mount namespace and below the working directory. */
static int image_try(struct preparer *p, struct err *err) {
    static Conclave__Prepare__Order order;
    const char *entry = NULL;
    order = *p->job.order;
    order.directory = text_of("%s", path_of(p->job.dir_fd));
    order.sandbox = text_of("%s/sandbox", order.directory);
    if (order.image_volumes) order.image_volumes = text_of(LABEL_LAYER); /* A new VOLUME is not a failure. */
    p->job.order = &order;
    p->job.step = text_of("use the image %.150s", p->job.request.image);
    int rc = image_get_early(&p->job, &entry, err);
    if (rc) return rc;
    if (mkdir(order.sandbox, 0700) != 0 || unshare(CLONE_NEWNS) != 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
        return err_sys(err, errno, "preparing the check");
    rc = bundle_root_mount(&p->job, entry, &p->image, err);
    if (rc) return rc;
    rc = image_read(p, entry, err);
    if (rc == ERR_NOT_FOUND || rc == ERR_INVALID) job_fail(&p->job, PREPARER_EXIT_INVALID, err);
    return rc;
}

/* Exits if the task cannot start. A returned error only means that the check itself has failed. */
static int check(struct preparer *p, struct err *err) {
    struct job *job = &p->job;
    int rc = job_open(job, err);
    if (rc == 0) rc = secrets_read(job, err);
    if (rc == 0 && job->request.image) rc = image_try(p, err);
    if (rc) return rc;
    const struct task_root root = {p->image ? p->image : "", p->process, p->writable};
    if (start_check_root(job, &root, err)) job_fail(job, p->image ? PREPARER_EXIT_INVALID : PREPARER_EXIT_UNFIT, err);
    if (start_check_host(job, &root, err)) job_fail(job, PREPARER_EXIT_UNFIT, err);
    return 0;
}

static _Noreturn void shrink(uint64_t bytes) {
    const char *const names[] = {CACHE_NAMES};
    struct cache caches[2];
    size_t count = 0;
    int fd = path_open(AT_FDCWD, ".", O_PATH, 0);
    if (fd < 0 || dup2(fd, PREPARER_FD_CACHE) < 0) _exit(1);
    int locks = open(CACHE_LOCKS, O_RDWR | O_CLOEXEC);
    for (size_t i = 0; locks >= 0 && i < sizeof names / sizeof *names; i++)
        count += cache_open(names[i], locks, 0, &caches[count], NULL) == 0;
    _exit(caches_shrink(caches, count, bytes) ? 0 : 1);
}

int main(int argc, char **argv) {
    static struct preparer p = {.task_view = -1};
    struct err err = {0};
    (void)prctl(PR_SET_NAME, "conclave-prep");
    (void)umask(022);
    if (argc > 1 && !strcmp(argv[1], "release")) job_exit(&p.job, release(&p.job, &err), &err);
    if (argc > 1 && !strcmp(argv[1], "prune")) job_exit(&p.job, prune(&p.job, argv + 2, &err), &err);
    if (argc > 2 && !strcmp(argv[1], "pull")) job_exit(&p.job, pull(&p.job, argv[2], false, &err), &err);
    if (argc > 2 && !strcmp(argv[1], "save")) job_exit(&p.job, pull(&p.job, argv[2], true, &err), &err);
    if (argc > 1 && !strcmp(argv[1], "check")) job_exit(&p.job, check(&p, &err), &err);
    if (argc > 2 && !strcmp(argv[1], "shrink")) shrink(strtoull(argv[2], NULL, 10));
    int rc = prepare(&p, &err);
    if (rc == 0) job_disk_provide(&p.job);
    if (rc == 0) rc = named_volumes_confirm(&p.job, &err);
    if (rc == 0) (void)unlinkat(p.job.dir_fd, PREPARER_PROGRESS, 0);
    job_exit(&p.job, rc, &err);
}
