/* SPDX-License-Identifier: Apache-2.0
 * The shim as a process, from its image in the binary: starts once, sees every way to end, ends the whole tree. Each
 * test runs twice: the shim is the init of a namespace, as on most hosts, and a process among others, as on the rest.
 */
#include "../lib/cmocka_all.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cgroup_base.h"
#include "agent/shim/shim.h"
#include "agent/shim/check.h"
#include "agent/host/shim_image.h"
#include "agent/host/spawn.h"
#include "agent/store/task_dir.h"
#include "base/files/tree.h"

#define WAIT_ROUNDS 1000 /* of 10 ms */

static char work[64];
static int work_fd, image_fd;
static struct containment in;
static char group[320];   /* of the task, as "controller:directory"; "": none */
static const char *check; /* a script; NULL: its health is not checked */
static const char *search_path;
static uint64_t check_timeout_ms;
static struct err err;
static const char *const dir = "containers/f/1.0.0";
#define SANDBOX "tasks/t/" TASK_SANDBOX /* in it */

static void pause_ms(unsigned ms) {
    struct timespec ts = {.tv_nsec = (long)ms * 1000000L};
    (void)nanosleep(&ts, NULL);
}

static int setup(void **state) {
    (void)snprintf(work, sizeof work, "/var/tmp/conclave-shim-XXXXXX"); /* a /tmp that holds it would stay the host's */
    if (!mkdtemp(work)) return -1;
    work_fd = open(work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = shim_image_open();
    image_fd = fcntl(fd, F_DUPFD_CLOEXEC, SPAWN_FD_MIN);
    (void)close(fd);
    if (mkdirat(work_fd, "meta", 0755) != 0 || mkdirat(work_fd, "containers", 0755) != 0) return -1;
    const bool *wanted = *state; /* NULL: whatever there is */
    in = (struct containment){0};
    search_path = "PATH=/usr/bin:/bin";
    if (!wanted || *wanted) containment_find(false, work, &in);
    return image_fd >= 0 && (!wanted || in.namespaces == *wanted) ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    (void)close(work_fd);
    (void)close(image_fd);
    return tree_remove(AT_FDCWD, work, &err);
}

static void directory_make(const char *file, const char *script) {
    static struct spec spec;
    char sandbox[256];
    memset(&spec, 0, sizeof spec);
    (void)snprintf(sandbox, sizeof sandbox, "%s/%s/" SANDBOX, work, dir);
    spec.sandbox = sandbox;
    spec.command.file = file;
    spec.command.args[spec.command.arg_n++] = "sh";
    spec.command.args[spec.command.arg_n++] = "-c";
    spec.command.args[spec.command.arg_n++] = script;
    spec.command.env[spec.command.env_n++] = search_path;
    spec.command.env[spec.command.env_n++] = "GREETING=hello";
    if (check) {
        spec.check.file = "sh"; /* found in the task's PATH */
        spec.check.args[spec.check.arg_n++] = "sh";
        spec.check.args[spec.check.arg_n++] = "-c";
        spec.check.args[spec.check.arg_n++] = check;
        spec.check.env[spec.check.env_n++] = "GREETING=hi";
        spec.check_timeout_ms = check_timeout_ms;
    }
    if (*group) spec.cgroups[spec.cgroup_n++] = group, spec.cgroup_version = 1;
    struct buf b;
    buf_init(&b, SPEC_BYTES_MAX);
    assert_int_equal(container_dir_create(work_fd, dir, "x", 1, &err), 0);
    assert_int_equal(task_dir_create(work_fd, dir, "t", NULL, &err), 0);
    assert_int_equal(spec_encode(&spec, &b, &err), 0);
    assert_int_equal(container_dir_spec_write(work_fd, dir, &b, &err), 0);
    buf_done(&b);
}

static int shim_try(pid_t *ret_pid) {
    char directory[192], sandbox[256], tmp[256];
    int notice[2], pid_fd;
    (void)snprintf(directory, sizeof directory, "%s/%s", work, dir);
    (void)snprintf(sandbox, sizeof sandbox, "%s/" SANDBOX, directory);
    (void)snprintf(tmp, sizeof tmp, "%s/" SANDBOX "/" TASK_TMP, directory);
    (void)task_dir_tmp_make(work_fd, dir, "t", &err); /* is there when a shim is started again */
    assert_int_equal(pipe2(notice, O_CLOEXEC), 0);
    int notice_fd = fcntl(notice[1], F_DUPFD_CLOEXEC, SPAWN_FD_MIN);
    const struct spawn spawn = {.work = work,
                                .directory = directory,
                                .sandbox = sandbox,
                                .tmp = tmp,
                                .program_fd = image_fd,
                                .notice_fd = notice_fd,
                                .containment = &in};
    int rc = spawn_shim(&spawn, ret_pid, &pid_fd, &err);
    (void)close(notice[0]);
    (void)close(notice[1]);
    (void)close(notice_fd);
    if (rc == 0) (void)close(pid_fd);
    return rc;
}

static pid_t shim_spawn(void) {
    pid_t pid;
    if (shim_try(&pid)) fail_msg("%s", err.text);
    return pid;
}

/* How many processes of this host have this argument; their own numbers are of another namespace. */
static unsigned running(const char *argument) {
    unsigned n = 0;
    DIR *proc = opendir("/proc");
    assert_non_null(proc);
    for (struct dirent *entry; (entry = readdir(proc)) != NULL;) {
        char name[300], text[512];
        (void)snprintf(name, sizeof name, "/proc/%s/cmdline", entry->d_name);
        int fd = atoi(entry->d_name) > 0 ? open(name, O_RDONLY | O_CLOEXEC) : -1;
        ssize_t len = fd >= 0 ? read(fd, text, sizeof text - 1) : 0;
        if (fd >= 0) (void)close(fd);
        text[len > 0 ? len : 0] = '\0';
        for (ssize_t at = 0; at < len; at += (ssize_t)strlen(text + at) + 1)
            if (strcmp(text + at, argument) == 0) {
                n++;
                break;
            }
    }
    (void)closedir(proc);
    return n;
}

/* A sleep that no other test has. */
static const char *own_sleep(void) {
    static char text[32];
    (void)snprintf(text, sizeof text, "6%d.25", (int)getpid());
    return text;
}

static int shim_wait(pid_t pid) {
    int status;
    for (int i = 0; i < WAIT_ROUNDS; i++) {
        if (waitpid(pid, &status, WNOHANG) == pid) return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
        pause_ms(10);
    }
    (void)kill(pid, SIGKILL);
    fail_msg("the shim did not end");
    return -1;
}

static struct exit_record record(void) {
    struct exit_record r = {0};
    if (container_dir_exit(work_fd, dir, &r, &err)) fail_msg("%s", err.text);
    return r;
}

static const char *output(const char *name) {
    static char text[4096];
    char full[256];
    (void)snprintf(full, sizeof full, "%s/%s/" SANDBOX "/%s", work, dir, name);
    int fd = open(full, O_RDONLY);
    ssize_t n = fd >= 0 ? read(fd, text, sizeof text - 1) : 0;
    if (fd >= 0) (void)close(fd);
    text[n > 0 ? n : 0] = '\0';
    return text;
}

static void output_await(const char *name) {
    for (int i = 0; i < WAIT_ROUNDS && !*output(name); i++)
        pause_ms(10);
    assert_true(*output(name));
}

/* How many there are of System V in this namespace. */
static int shm_segments(void) {
    struct shm_info info;
    return shmctl(0, SHM_INFO, (struct shmid_ds *)(void *)&info) < 0 ? -1 : info.used_ids;
}

static void ready_remove(void) {
    char name[128];
    (void)snprintf(name, sizeof name, "%s/" SANDBOX "/ready", dir);
    assert_int_equal(unlinkat(work_fd, name, 0), 0);
}

static void a_command_runs_in_its_sandbox_and_its_status_is_recorded(void **state) {
    (void)state;
    directory_make("/bin/sh", "echo $GREETING; pwd; echo bad >&2; ls -l /proc/self/fd | wc -l; exit 3");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    struct exit_record r = record();
    assert_int_equal(r.kind, EXIT_STATUS);
    assert_int_equal(r.code, 3);
    assert_non_null(strstr(output("stdout"), "hello\n"));
    assert_non_null(strstr(output("stdout"), "/1.0.0/" SANDBOX "\n"));
    assert_non_null(strstr(output("stdout"), "\n5\n")); /* total, 0, 1, 2 and the listing's own: nothing leaks */
    assert_string_equal(output("stderr"), "bad\n");
    assert_true(container_dir_up(work_fd, dir));
}

static void a_launch_is_never_started_twice(void **state) {
    (void)state;
    directory_make("/bin/sh", "echo once >> ledger; sleep 0.3");
    pid_t shims[8];
    for (int i = 0; i < 8; i++)
        shims[i] = shim_spawn();
    int done = 0;
    for (int i = 0; i < 8; i++) {
        int status = shim_wait(shims[i]);
        assert_true(status == SHIM_DONE || status == SHIM_NOT_MINE);
        done += status == SHIM_DONE;
    }
    assert_int_equal(done, 1);
    assert_int_equal(shim_wait(shim_spawn()), SHIM_NOT_MINE);
    assert_string_equal(output("ledger"), "once\n");
}

static void a_directory_taken_back_starts_nothing(void **state) {
    (void)state;
    char name[128];
    pid_t pid;
    directory_make("/bin/sh", "echo once");
    (void)snprintf(name, sizeof name, "%s/spec", dir);
    assert_int_equal(unlinkat(work_fd, name, 0), 0); /* the first step, while a shim is coming up */
    assert_int_equal(shim_wait(shim_spawn()), SHIM_NOT_MINE);
    assert_int_equal(container_dir_discard(work_fd, dir, &err), 0);
    assert_int_not_equal(shim_try(&pid), 0);
}

static void what_cannot_be_exec_ed_leaves_the_reason(void **state) {
    (void)state;
    directory_make("/no/such/program", "");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    struct exit_record r = record();
    assert_int_equal(r.kind, EXIT_NOT_RUN);
    assert_non_null(strstr(r.text, "cannot run /no/such/program: No such file"));
    assert_false(container_dir_up(work_fd, dir));
}

static void program_make(const char *name, mode_t mode, const char *text) {
    char path[128];
    (void)snprintf(path, sizeof path, "%s/" SANDBOX "/%s", dir, name);
    int fd = openat(work_fd, path, O_WRONLY | O_CREAT | O_CLOEXEC, mode);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    assert_int_equal(close(fd), 0);
}

static void a_script_without_an_interpreter_line_is_run_by_the_shell(void **state) {
    (void)state;
    directory_make("./plain", "last word");
    program_make("plain", 0755, "echo \"$0|$1|$2|$#\"\n");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    assert_string_equal(output("stdout"), "./plain|-c|last word|2\n");
}

static void the_search_for_a_program_passes_what_is_absent_or_forbidden(void **state) {
    (void)state;
    search_path = "PATH=/no/such:/dev/null::/bin";
    directory_make("echo", "found");
    program_make("echo", 0644, "echo wrong\n");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    assert_string_equal(output("stdout"), "-c found\n");
}

static void a_program_that_is_only_found_forbidden_is_called_so(void **state) {
    (void)state;
    search_path = "PATH=:/no/such";
    directory_make("closed", "");
    program_make("closed", 0644, "echo wrong\n");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    struct exit_record r = record();
    assert_non_null(strstr(r.text, "cannot run closed: Permission denied"));
}

/* ramfs stands for the file systems without fallocate(2), such as NFS 3. */
static void a_task_starts_where_no_room_can_be_allocated(void **state) {
    (void)state;
    char containers[128];
    (void)snprintf(containers, sizeof containers, "%s/containers", work);
    assert_int_equal(unshare(CLONE_NEWNS), 0);
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    assert_int_equal(mount("ramfs", containers, "ramfs", 0, NULL), 0);
    (void)close(work_fd);
    work_fd = open(work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    directory_make("/bin/sh", "exit 3");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    struct exit_record r = record();
    assert_int_equal(umount2(containers, MNT_DETACH), 0);
    assert_int_equal(r.kind, EXIT_STATUS);
    assert_int_equal(r.code, 3);
}

/* main ignores two signals, as an agent does that a script has started under nohup. */
static void a_command_begins_with_no_signal_ignored_or_blocked(void **state) {
    (void)state;
    directory_make("/bin/sh", "exec grep -E '^Sig(Blk|Ign)' /proc/self/status");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    assert_string_equal(output("stdout"), "SigBlk:\t0000000000000000\nSigIgn:\t0000000000000000\n");
}

static void sigterm_reaches_the_whole_tree(void **state) {
    (void)state;
    directory_make("/bin/sh",
                   "trap 'echo parent >> got; wait; exit 5' TERM; "
                   "sh -c 'trap \"echo child >> got; exit\" TERM; echo x > ready; while :; do sleep 0.05; done' & "
                   "while :; do sleep 0.05; done");
    pid_t shim = shim_spawn();
    output_await("ready");
    assert_int_equal(container_dir_shim(work_fd, dir), shim);
    (void)kill(shim, SHIM_TERMINATE);
    assert_int_equal(shim_wait(shim), SHIM_DONE);
    assert_int_equal(container_dir_shim(work_fd, dir), 0);
    assert_non_null(strstr(output("got"), "child"));
    assert_non_null(strstr(output("got"), "parent"));
    assert_int_equal(record().code, 5);
}

static void force_ends_what_ignores_sigterm_and_left_its_session(void **state) {
    (void)state;
    char script[256];
    (void)snprintf(script, sizeof script,
                   "trap '' TERM; (setsid sleep %s & setsid sleep %s & echo x > ready); sleep %s", own_sleep(),
                   own_sleep(), own_sleep());
    directory_make("/bin/sh", script);
    pid_t shim = shim_spawn();
    output_await("ready");
    for (int i = 0; i < WAIT_ROUNDS && running(own_sleep()) < 3; i++)
        pause_ms(10);
    (void)kill(shim, SHIM_TERMINATE);
    pause_ms(100);
    assert_int_equal(running(own_sleep()), 3);
    (void)kill(shim, SHIM_FORCE);
    assert_int_equal(shim_wait(shim), SHIM_DONE);
    assert_int_equal(running(own_sleep()), 0);
    assert_int_equal(record().kind, EXIT_SIGNAL);
    assert_int_equal(record().code, SIGKILL);
}

static void what_the_command_leaves_behind_ends_with_it(void **state) {
    (void)state;
    char script[256];
    (void)snprintf(script, sizeof script,
                   "for i in $(seq 50); do setsid sleep %s & done; kill -0 $! && echo x > left; exit 0", own_sleep());
    directory_make("/bin/sh", script);
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    assert_int_equal(record().code, 0);
    assert_string_equal(output("left"), "x\n"); /* they did run */
    assert_int_equal(running(own_sleep()), 0);
}

static void a_command_whose_shim_is_killed_ends_too(void **state) {
    (void)state;
    char script[256];
    (void)snprintf(script, sizeof script, "setsid setsid sleep %s & echo x > ready; exec sleep %s", own_sleep(),
                   own_sleep());
    directory_make("/bin/sh", script);
    pid_t shim = shim_spawn();
    output_await("ready");
    for (int i = 0; i < WAIT_ROUNDS && running(own_sleep()) < 2; i++)
        pause_ms(10);
    (void)kill(shim, SIGSTOP); /* not even that keeps the rest alive */
    (void)kill(shim, SIGKILL);
    assert_int_equal(shim_wait(shim), -1);
    if (in.namespaces) assert_int_equal(running(own_sleep()), 0); /* the kernel's word: not one of them is left */
    for (int i = 0; i < WAIT_ROUNDS && running(own_sleep()) > 1; i++)
        pause_ms(10);
    assert_true(running(own_sleep()) <= 1);
    assert_int_equal(shim_wait(shim_spawn()), SHIM_NOT_MINE); /* and it is not started again */
}

/* The group is a plain directory. It has the file for its members only while the task starts, so that it can go. */
static pid_t shim_in_group(void) {
    char procs[sizeof group + 16];
    const char *directory = strchr(group, ':') + 1;
    (void)snprintf(procs, sizeof procs, "%s/tasks", directory);
    assert_int_equal(mkdir(directory, 0755), 0);
    assert_int_equal(mknod(procs, S_IFREG | 0644, 0), 0);
    directory_make("/bin/sh", "echo x > ready; while [ -e ready ]; do sleep 0.01; done");
    pid_t shim = shim_spawn();
    output_await("ready");
    assert_int_equal(unlink(procs), 0);
    return shim;
}

/* The agent removes the group that all its tasks stand in; one that has ended before them leaves it to the last. */
static void the_last_task_without_an_agent_leaves_no_group(void **state) {
    (void)state;
    char here[256] = "/run", base[300]; /* not in /tmp, which the task has for itself */
    if (access(here, W_OK) != 0) assert_non_null(getcwd(here, sizeof here));
    (void)snprintf(base, sizeof base, "%s/groups-%d", here, (int)getpid());
    (void)snprintf(group, sizeof group, "pids:%s/one", base);
    int held = cgroup_base_hold(base);
    assert_true(held >= 0);
    pid_t shim = shim_in_group();
    ready_remove();
    assert_int_equal(shim_wait(shim), SHIM_DONE);
    assert_int_equal(access(base, F_OK), 0);
    assert_int_equal(container_dir_remove(work_fd, dir, &err), 0);
    shim = shim_in_group();
    (void)close(held); /* however an agent ends */
    ready_remove();
    assert_int_equal(shim_wait(shim), SHIM_DONE);
    assert_int_equal(access(base, F_OK), -1);
    group[0] = '\0';
}

static void a_task_has_its_own_processes_and_tmp(void **state) {
    (void)state;
    directory_make("/bin/sh",
                   "echo $$ $(ls -d /proc/[0-9]* | wc -l); echo own > /tmp/x; mkdir host; mount --bind /usr host; "
                   "mount -t tmpfs none /opt; ls host");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    if (!in.user_namespace) assert_non_null(strstr(output("stdout"), "\nbin\n")); /* else it may mount nothing */
    char full[256];
    (void)snprintf(full, sizeof full, "%s/%s/" SANDBOX "/" TASK_TMP "/x", work, dir);
    assert_int_equal(access(full, F_OK), 0);
    assert_int_equal(strncmp(output("stdout"), "2 ", 2), 0); /* the shim is 1 */
    assert_true(atoi(output("stdout") + 2) < 8);
    (void)snprintf(full, sizeof full, "%s/%s/" SANDBOX "/host/bin", work, dir);
    assert_int_equal(access(full, F_OK), -1); /* its mounts are its own, and gone */
}

/* By its path, by the directory above its own, by the shim's directory: the way to others' sandboxes and the agent's
 * files.
 */
static void a_task_sees_nothing_of_the_work_directory_but_its_sandbox(void **state) {
    (void)state;
    char script[512], name[128];
    (void)snprintf(name, sizeof name, "%s/meta/secret", work);
    int fd = open(name, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    assert_int_equal(write(fd, "secret", 6), 6);
    (void)close(fd);
    (void)snprintf(script, sizeof script,
                   "cd %s; find . -name secret -o -name launch; ls; cd -; cd ../../../../../..; ls; ls %s/%s/" SANDBOX
                   "; %s",
                   work, work, dir, geteuid() == 0 ? "" : "ls /proc/1/cwd/ /proc/1/root/");
    directory_make("/bin/sh", script);
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    char expected[256];
    (void)snprintf(expected, sizeof expected, "containers\n%s/%s/" SANDBOX "\ncontainers\nstderr\nstdout\n", work, dir);
    assert_string_equal(output("stdout"), expected);
}

/* What keeps tasks apart where a host permits no namespaces. */
static void a_sandbox_is_closed_to_other_users(void **state) {
    (void)state;
    char name[128];
    struct stat st;
    directory_make("/bin/sh", "");
    (void)snprintf(name, sizeof name, "%s/" SANDBOX, dir);
    assert_int_equal(fstatat(work_fd, name, &st, 0), 0);
    assert_int_equal(st.st_mode & S_IRWXO, 0);
}

static void shared_memory_ends_with_its_task(void **state) {
    (void)state;
    char script[256], name[64];
    (void)snprintf(name, sizeof name, "/dev/shm/conclave-shim-%d", (int)getpid());
    (void)snprintf(script, sizeof script,
                   "echo x > %s && cat %s; ipcmk -M 4096 > /dev/null; ipcs -m | grep -c 4096; ls /dev/shm | wc -l",
                   name, name);
    directory_make("/bin/sh", script);
    int before = shm_segments();
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    assert_string_equal(output("stdout"), "x\n1\n1\n");
    assert_int_equal(access(name, F_OK), -1);
    assert_int_equal(shm_segments(), before);
}

/* From inside its namespace the task reaches the shim with the signals that are orders; only the agent's count. */
static void the_shim_obeys_nobody_inside(void **state) {
    (void)state;
    directory_make("/bin/sh",
                   "trap '' TERM; kill -TERM 1; kill -USR1 1; kill -KILL 1; kill -STOP 1; sleep 0.2; exit 6");
    assert_int_equal(shim_wait(shim_spawn()), SHIM_DONE);
    assert_int_equal(record().kind, EXIT_STATUS);
    assert_int_equal(record().code, 6);
}

static void a_shim_is_small(void **state) {
    (void)state;
    directory_make("/bin/sh", "echo x > ready; exec sleep 60");
    pid_t shim = shim_spawn();
    output_await("ready");
    char name[64], text[2048];
    (void)snprintf(name, sizeof name, "/proc/%d/smaps_rollup", (int)shim);
    int fd = open(name, O_RDONLY);
    ssize_t n = fd >= 0 ? read(fd, text, sizeof text - 1) : 0;
    if (fd >= 0) (void)close(fd);
    text[n > 0 ? n : 0] = '\0';
    (void)kill(shim, SHIM_FORCE);
    assert_int_equal(shim_wait(shim), SHIM_DONE);
    const char *own = strstr(text, "Pss_Anon:"); /* the rest is the image in memory, one for all shims of an agent */
    if (!own) return;                            /* a kernel without it */
    assert_true(atoi(own + strlen("Pss_Anon:")) < 200);
}

/* ---- health checks ---- */

/* A test before may have left one of the others. */
static const char *check_sleep(void) {
    static char text[32];
    (void)snprintf(text, sizeof text, "7%d.25", (int)getpid());
    return text;
}

static int checked_open(void) {
    char name[128];
    (void)snprintf(name, sizeof name, "%s/" SHIM_CHECK_FIFO, dir);
    if (mkfifoat(work_fd, name, 0600) != 0) assert_int_equal(errno, EEXIST);
    int fd = openat(work_fd, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    assert_true(fd >= 0);
    return fd;
}

/* False: it ended without an answer. */
static bool checked_read(int fd, struct exit_record *ret) {
    char bytes[EXIT_RECORD_MAX];
    struct pollfd p = {.fd = fd, .events = POLLIN};
    assert_int_equal(poll(&p, 1, WAIT_ROUNDS * 10), 1);
    ssize_t n = read(fd, bytes, sizeof bytes);
    p.events = 0; /* The writer must have closed too, or the next check takes that for an end without an answer. */
    assert_int_equal(poll(&p, 1, WAIT_ROUNDS * 10), 1);
    (void)close(fd);
    if (n > 0) assert_int_equal(exit_record_decode(bytes, (size_t)n, ret, &err), 0);
    return n > 0;
}

static struct exit_record checked(pid_t shim) {
    struct exit_record r = {0};
    int fd = checked_open();
    (void)kill(shim, SHIM_CHECK);
    assert_true(checked_read(fd, &r));
    return r;
}

static pid_t checked_task(const char *script, uint64_t timeout_ms) {
    check = script;
    check_timeout_ms = timeout_ms;
    directory_make("/bin/sh", "echo x > ready; exec sleep 600");
    check = NULL;
    pid_t shim = shim_spawn();
    output_await("ready");
    return shim;
}

static void checked_end(pid_t shim) {
    (void)kill(shim, SHIM_FORCE);
    assert_int_equal(shim_wait(shim), SHIM_DONE);
    assert_int_equal(record().kind, EXIT_SIGNAL);
}

static void a_check_runs_beside_the_task_and_says_how_it_ended(void **state) {
    (void)state;
    pid_t shim = checked_task("echo x >> count; pwd; [ -e good ] || "
                              "{ echo first; printf 'not \\001 well\\n\\n' >&2; exit 7; }",
                              0);
    struct exit_record r = checked(shim);
    assert_int_equal(r.kind, EXIT_STATUS);
    assert_int_equal(r.code, 7);
    assert_string_equal(r.text, "not ? well"); /* the last line, fit to be read */
    (void)close(openat(work_fd, "containers/f/1.0.0/" SANDBOX "/good", O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
    r = checked(shim);
    assert_int_equal(r.kind, EXIT_STATUS);
    assert_int_equal(r.code, 0);
    assert_non_null(strstr(r.text, "/" SANDBOX)); /* where it ran */
    assert_string_equal(output("count"), "x\nx\n");
    assert_string_equal(output("stdout"), ""); /* the task's own output is left alone */
    checked_end(shim);
}

static void a_check_sees_the_processes_of_its_task(void **state) {
    (void)state;
    check_timeout_ms = 0;
    check = "read pid < pid && kill -0 $pid && echo $GREETING";
    directory_make("/bin/sh", "echo $$ > pid; echo x > ready; exec sleep 600");
    check = NULL;
    pid_t shim = shim_spawn();
    output_await("ready");
    struct exit_record r = checked(shim);
    assert_int_equal(r.code, 0);
    assert_string_equal(r.text, "hi"); /* its own variable, not the task's */
    checked_end(shim);
}

static void a_check_that_takes_too_long_ends_with_all_it_started(void **state) {
    (void)state;
    char script[256];
    (void)snprintf(script, sizeof script, "trap '' TERM; echo waiting; setsid setsid sleep %s & sleep %s",
                   check_sleep(), check_sleep());
    pid_t shim = checked_task(script, 300);
    struct exit_record r = checked(shim);
    assert_int_equal(r.kind, EXIT_LATE);
    assert_string_equal(r.text, "waiting");
    for (int i = 0; i < WAIT_ROUNDS && running(check_sleep()) > 0; i++)
        pause_ms(10);
    assert_int_equal(running(check_sleep()), 0);
    assert_int_equal(container_dir_shim(work_fd, dir), shim); /* the task runs on */
    r = checked(shim);                                        /* and is checked again */
    assert_int_equal(r.kind, EXIT_LATE);
    checked_end(shim);
    assert_int_equal(running(check_sleep()), 0);
}

static void what_a_check_leaves_behind_ends_with_it(void **state) {
    (void)state;
    char script[256];
    (void)snprintf(script, sizeof script, "setsid sleep %s & yes | head -c 1000000; echo done", check_sleep());
    pid_t shim = checked_task(script, 0);
    struct exit_record r = checked(shim);
    assert_int_equal(r.code, 0);
    for (int i = 0; i < WAIT_ROUNDS && running(check_sleep()) > 0; i++)
        pause_ms(10);
    assert_int_equal(running(check_sleep()), 0);
    checked_end(shim);
}

static void a_check_that_cannot_be_run_says_why(void **state) {
    (void)state;
    pid_t shim = checked_task("exec /no/such/program", 0);
    struct exit_record r = checked(shim);
    assert_int_equal(r.kind, EXIT_STATUS);
    assert_int_equal(r.code, 127);
    assert_non_null(strstr(r.text, "/no/such/program"));
    checked_end(shim);
}

static void a_check_ends_with_its_task(void **state) {
    (void)state;
    char script[128];
    struct exit_record r;
    (void)snprintf(script, sizeof script, "sleep %s", check_sleep());
    pid_t shim = checked_task(script, 0);
    int fd = checked_open();
    (void)kill(shim, SHIM_CHECK);
    for (int i = 0; i < WAIT_ROUNDS && running(check_sleep()) == 0; i++)
        pause_ms(10);
    assert_true(running(check_sleep()) > 0);
    checked_end(shim);
    assert_int_equal(running(check_sleep()), 0);
    assert_false(checked_read(fd, &r));
}

static void without_an_agent_nothing_is_checked(void **state) {
    (void)state;
    pid_t shim = checked_task("echo x >> count", 0);
    (void)kill(shim, SHIM_CHECK);
    pause_ms(200);
    assert_string_equal(output("count"), "");
    assert_int_equal(checked(shim).code, 0);
    assert_string_equal(output("count"), "x\n");
    checked_end(shim);
}

#define T(f, contained) cmocka_unit_test_prestate_setup_teardown(f, setup, teardown, contained)
#define BOTH(f)         T(f, &yes), T(f, &no)

/* In a child, because there is no way back. */
static int as_ordinary_user(void) {
    const struct CMUnitTest tests[] = {
        T(a_command_runs_in_its_sandbox_and_its_status_is_recorded, NULL),
        T(sigterm_reaches_the_whole_tree, NULL),
        T(force_ends_what_ignores_sigterm_and_left_its_session, NULL),
        T(what_the_command_leaves_behind_ends_with_it, NULL),
        T(a_command_whose_shim_is_killed_ends_too, NULL),
        T(a_task_sees_nothing_of_the_work_directory_but_its_sandbox, NULL),
        T(shared_memory_ends_with_its_task, NULL),
        T(a_check_sees_the_processes_of_its_task, NULL),
        T(a_check_that_takes_too_long_ends_with_all_it_started, NULL),
    };
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        if (setgroups(0, NULL) != 0 || setresgid(65534, 65534, 65534) != 0 || setresuid(65534, 65534, 65534) != 0)
            _exit(99);
        (void)prctl(PR_SET_DUMPABLE, 1); /* as a process that was never root; its /proc files are its own again */
        _exit(cmocka_run_group_tests_name("as an ordinary user", tests, NULL, NULL));
    }
    return pid > 0 ? shim_wait(pid) : -1;
}

int main(void) {
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGQUIT, SIG_IGN);
    static bool yes = true, no = false;
    const struct CMUnitTest tests[] = {
        BOTH(a_command_runs_in_its_sandbox_and_its_status_is_recorded),
        BOTH(a_launch_is_never_started_twice),
        T(a_directory_taken_back_starts_nothing, &no),
        BOTH(what_cannot_be_exec_ed_leaves_the_reason),
        BOTH(a_script_without_an_interpreter_line_is_run_by_the_shell),
        BOTH(the_search_for_a_program_passes_what_is_absent_or_forbidden),
        BOTH(a_program_that_is_only_found_forbidden_is_called_so),
        BOTH(a_command_begins_with_no_signal_ignored_or_blocked),
        BOTH(sigterm_reaches_the_whole_tree),
        BOTH(force_ends_what_ignores_sigterm_and_left_its_session),
        BOTH(what_the_command_leaves_behind_ends_with_it),
        BOTH(a_command_whose_shim_is_killed_ends_too),
        BOTH(the_last_task_without_an_agent_leaves_no_group),
        BOTH(a_shim_is_small),
        BOTH(a_check_runs_beside_the_task_and_says_how_it_ended),
        BOTH(a_check_sees_the_processes_of_its_task),
        BOTH(a_check_that_takes_too_long_ends_with_all_it_started),
        BOTH(what_a_check_leaves_behind_ends_with_it),
        BOTH(a_check_that_cannot_be_run_says_why),
        BOTH(a_check_ends_with_its_task),
        BOTH(without_an_agent_nothing_is_checked),
        T(a_task_has_its_own_processes_and_tmp, &yes),
        T(a_task_sees_nothing_of_the_work_directory_but_its_sandbox, &yes),
        T(a_sandbox_is_closed_to_other_users, &no),
        T(shared_memory_ends_with_its_task, &yes),
        T(the_shim_obeys_nobody_inside, &yes),
        T(a_task_starts_where_no_room_can_be_allocated, &no),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return geteuid() == 0 ? failed + as_ordinary_user() : failed;
}
