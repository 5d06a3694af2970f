/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/shim.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/times.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/cgroup.h"
#include "agent/common/crash_point.h"
#include "agent/common/descendants.h"
#include "agent/common/freezer.h"
#include "agent/common/affinity.h"
#include "agent/shim/output_trim.h"
#include "agent/common/preparer.h"
#include "agent/shim/check.h"
#include "agent/shim/child.h"
#include "agent/shim/init.h"
#include "agent/shim/lease.h"
#include "agent/shim/memory_rank.h"
#include "agent/shim/nested.h"
#include "agent/shim/prepare.h"
#include "agent/common/socket_mark.h"
#include "agent/common/spec.h"
#include "agent/shim/secrets.h"
#include "agent/shim/stop.h"
#include "agent/shim/terminal.h"
#include "base/text_file.h"
#include "base/clock.h"
#include "base/released_text.h"

#define ORPHANS_PAUSE_MS 100   /* An orphan of an image goes to its init, so the shim gets no SIGCHLD for it. */
#define CLIENT_WAIT_MS   30000 /* for the client of an attached task */
#define CLIENT_DRAIN_MS  90000 /* The agent cuts a stalled reader before this. */

struct shim {
    bool init; /* of a PID namespace of its own: whatever else runs in it is of the task */
    struct cgroup group;
    struct utsname host;     /* read before the task gets a name of its own */
    struct shim_files files; /* the child's */
    bool preparer_files;     /* the agent has passed the descriptors of preparer.h */
    pid_t preparer;          /* 0: none runs */
    int preparer_status;
    bool runtime; /* the child is the OCI runtime, and the command's pid is not known yet */
    struct shim_init image_init;
    struct output_trim output;
    struct memory_rank rank;
    struct shim_lease lease;
    int lock_fd;
    int signal_fd;
    int oom_fd;    /* cgroup_oom_watch */
    int status_fd; /* read end: the child's reason for not exec'ing, or end of file when it did; -1 once read */
    pid_t child;
    struct shim_check check, info_check;
    struct switchboard board;
    struct shim_nested nested;
    int console_fd;       /* the socket to which the runtime sends the terminal */
    bool ended;           /* the child was reaped */
    bool stopping;        /* the task has had its stop signal, and no SIGKILL yet */
    bool others;          /* some process of the task was left after the last reaping */
    bool lapsed;          /* its lease has ended before the command did */
    bool prompted;        /* an order to end has come while the command ran */
    uint64_t released_ms; /* when the child was let go */
    int wait_status;
    struct exit_record record;
};

static char spec_bytes[SPEC_BYTES_MAX]; /* static: pages that are not touched cost nothing */
static struct spec spec;
static struct stop stop;

static void record_fail(struct shim *s, const char *what, int sys) {
    s->record.kind = EXIT_NOT_RUN;
    s->record.code = sys;
    (void)snprintf(s->record.text, sizeof s->record.text, "%s: %s", what, strerror(sys));
}

/* Overwrites the file that record_reserve has allocated. Truncating it first would give up that space on a full
 * disk. */
static int record_write(struct shim *s) {
    uint8_t bytes[EXIT_RECORD_MAX];
    s->record.at_ms = clock_mono_ms();
    size_t len = exit_record_encode(&s->record, bytes);
    int fd = open("exit.tmp", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return SHIM_FAILED;
    bool ok = CRASH_POINT("exit", write(fd, bytes, len)) == (ssize_t)len &&
              CRASH_POINT("exit", ftruncate(fd, (off_t)len)) == 0;
    (void)close(fd);
    return ok && CRASH_POINT("exit", rename("exit.tmp", "exit")) == 0 ? SHIM_DONE : SHIM_FAILED;
}

/* Takes the lock and reads the spec. */
static int directory_take(struct shim *s) {
    s->lock_fd = open("lock", O_RDWR | O_CLOEXEC);
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (s->lock_fd < 0 || fcntl(s->lock_fd, F_SETLK, &lock) != 0) return SHIM_NOT_MINE;
    int fd = open("spec", O_RDONLY | O_CLOEXEC);
    if (fd < 0 || access("started", F_OK) == 0) return SHIM_NOT_MINE;
    size_t len = 0;
    ssize_t n;
    while (len < sizeof spec_bytes && (n = read(fd, spec_bytes + len, sizeof spec_bytes - len)) > 0)
        len += (size_t)n;
    (void)close(fd);
    struct err err;
    if (spec_decode(spec_bytes, len, &spec, &err) != 0) {
        s->record.kind = EXIT_NOT_RUN;
        (void)snprintf(s->record.text, sizeof s->record.text, "corrupt spec file: %s", err.text);
        return record_write(s);
    }
    spec.reserved_mb = shim_number_read(SPEC_RESERVED);
    spec.stop_scope_turned = shim_number_read(SPEC_STOP_SCOPE) != 0;
    if (spec.runtime) spec.syscall_limits = shim_number_read(SPEC_SYSCALLS);
    spec.cpu_mask = affinity_load(AT_FDCWD, SPEC_CPU_MASK);
    return -1; /* go on */
}

static int signals_open(void) {
    sigset_t set;
    (void)signal(SIGPIPE, SIG_IGN); /* an agent that died while we start is no reason to die too */
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGCHLD);
    (void)sigaddset(&set, SHIM_TERMINATE);
    (void)sigaddset(&set, SHIM_FORCE);
    (void)sigaddset(&set, SHIM_CHECK);
    (void)sigaddset(&set, SHIM_INFO_CHECK);
    (void)sigaddset(&set, SIGINT);
    (void)sigaddset(&set, SIGHUP);
    (void)sigprocmask(SIG_SETMASK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Returns 0 or errno. */
static int zeros_write(int fd) {
    static const char zeros[EXIT_RECORD_MAX];
    ssize_t n = CRASH_POINT("room for exit", write(fd, zeros, sizeof zeros));
    return n < 0 ? errno : n == sizeof zeros ? 0 : ENOSPC;
}

/* Allocates the exit record before the command starts, so that the task's end can be recorded on a full disk.
 * On ext4 a write reserves the room too, and takes no block if the file is gone before it is written out.
 * Where nothing can be allocated, a write is the best that can be done. */
static int record_reserve(void) {
    struct statfs disk;
    int fd = open("exit.tmp", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return -errno;
    bool written = fstatfs(fd, &disk) == 0 && disk.f_type == EXT4_SUPER_MAGIC && zeros_write(fd) == 0;
    int sys = written ? 0 : CRASH_POINT("room for exit", posix_fallocate(fd, 0, EXIT_RECORD_MAX));
    if (sys == EOPNOTSUPP) sys = zeros_write(fd);
    (void)close(fd);
    return -sys;
}

static unsigned long long inode_of(int fd) {
    struct stat st;
    return fstat(fd, &st) == 0 ? st.st_ino : 0;
}

/* The marker: from here on this launch counts as started, whatever happens. */
static int marker_make(const char *name, const struct shim *s) {
    bool moved = access(SPEC_UNSTARTED, F_OK) == 0 &&
                 CRASH_POINT(name, renameat2(AT_FDCWD, SPEC_UNSTARTED, AT_FDCWD, name, RENAME_NOREPLACE)) == 0;
    int fd = open(name, O_WRONLY | O_CLOEXEC | (moved ? 0 : O_CREAT | O_EXCL), 0600);
    if (fd < 0) return -errno;
    char text[160];
    struct tms used = {0};
    (void)times(&used);
    int n =
        snprintf(text, sizeof text, "%d %llu %llu %llu %u %ld %ld\n", (int)s->child,
                 (unsigned long long)clock_mono_ms(), inode_of(s->output.files[0].log.fd),
                 inode_of(s->output.files[1].log.fd), SHIM_CAPABILITIES, (long)used.tms_cutime, (long)used.tms_cstime);
    ssize_t written = CRASH_POINT(name, write(fd, text, (size_t)n));
    (void)close(fd);
    return written == n ? 0 : -EIO;
}

/* The host's /tmp, the secrets and the cache are for the preparer only. */
static void files_release(const struct shim *s) {
    if (s->files.tmp_fd >= 0) (void)close(s->files.tmp_fd);
    if (s->files.var_tmp_fd >= 0) (void)close(s->files.var_tmp_fd);
    if (s->files.secrets_fd >= 0) (void)close(s->files.secrets_fd);
    if (s->preparer_files) (void)close_range(PREPARER_FD_PROGRAM, PREPARER_FD_CACHE, 0);
}

/* A descriptor that the agent left open for us, closed by exec; -1 if it is none of ours. */
static int directory_fd_take(int fd) {
    int flags = fcntl(fd, F_GETFL);
    if (flags >= 0 && (flags & O_PATH) && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0) return fd;
    (void)close(fd);
    return -1;
}

static void signals_take(struct shim *s);
static void task_signal(const struct shim *s, int sig);

/* There is no grace, because the task's successor may start a moment later. Returns whether the task may go on. */
static bool lease_enforce(struct shim *s) {
    if (shim_lease_holds(&s->lease)) return true;
    s->lapsed |= !s->ended;
    s->stopping = false;
    task_signal(s, SIGKILL);
    return false;
}

/* Runs the preparer while the child waits. Returns whether the command may run. */
static bool prepare(struct shim *s, int host_network) {
    int errors = memfd_create("stderr", MFD_CLOEXEC);
    pid_t pid = errors < 0 ? -1 : shim_preparer_start(&s->files, host_network, errors);
    if (pid < 0) {
        record_fail(s, "starting the preparer", errno);
        return false;
    }
    for (s->preparer = pid; s->preparer; signals_take(s)) {
        struct pollfd fds[] = {{.fd = s->signal_fd, .events = POLLIN}, {.fd = s->lease.timer_fd, .events = POLLIN}};
        (void)poll(fds, 2, -1);
        (void)lease_enforce(s);
    }
    if (s->preparer_status) shim_failure_note("The container's preparer", s->preparer_status, errors, &s->record);
    if (s->ended) shim_failure_note("The task's process", s->wait_status, -1, &s->record);
    (void)close(errors);
    if (!spec.stop_signal) spec.stop_signal = shim_number_read(PREPARER_STOP_SIGNAL);
    int check_ms = shim_number_read(PREPARER_CHECK_MS);
    if (check_ms > 0) spec.check_timeout_ms = (uint64_t)check_ms;
    if (spec.runtime && !s->record.kind && shim_init_start(&s->image_init, &s->group, &s->output, s->check.title) != 0)
        record_fail(s, "creating the container's PID namespace", errno);
    s->runtime = spec.runtime && !s->record.kind;
    if (s->runtime && spec.terminal) s->console_fd = switchboard_listen(RUNTIME_CONSOLE, SOCK_STREAM);
    return !s->record.kind;
}

/* Tells the agent that the task runs. After a preparation the marker is renewed, because health checks and time limits
 * count from the command's start. */
static void up_notify(const struct shim *s) {
    if (spec.prepare && marker_make("started.tmp", s) == 0)
        (void)CRASH_POINT("started", rename("started.tmp", "started"));
    /* This is for an agent that comes later. A link takes no inode. */
    if (CRASH_POINT("up", link("lock", "up")) != 0) (void)mknod("up", S_IFREG | 0600, 0);
    ssize_t told = write(SHIM_FD_NOTICE, "up\n", 3);
    (void)told; /* the agent may be gone */
    (void)close(SHIM_FD_NOTICE);
}

/* Holds the command of an attached task back until its client is there, so that it never runs unwatched, and no output
 * is missed. The task counts as running meanwhile, because only then can a client find it. Returns whether it came. */
static bool client_await(struct shim *s) {
    uint64_t until_ms = clock_mono_ms() + CLIENT_WAIT_MS;
    s->board.attachable = s->board.unclaimed = true;
    s->board.listener = switchboard_listen(SWITCHBOARD_SOCKET, SOCK_SEQPACKET);
    up_notify(s);
    for (uint64_t now_ms; s->board.unclaimed && !s->prompted && !s->ended && !s->record.kind && lease_enforce(s) &&
                          (now_ms = clock_mono_ms()) < until_ms;) {
        struct pollfd fds[2 + SWITCHBOARD_POLLS] = {{.fd = s->signal_fd, .events = POLLIN},
                                                    {.fd = s->lease.timer_fd, .events = POLLIN}};
        (void)poll(fds, 2 + switchboard_polls(&s->board, fds + 2), (int)(until_ms - now_ms));
        switchboard_serve(&s->board, fds + 2);
        signals_take(s);
    }
    if (!s->record.kind && (s->board.unclaimed || s->prompted))
        s->record = (struct exit_record){.kind = EXIT_NOT_RUN, .text = "The client did not attach"};
    return !s->record.kind;
}

/* A child that is gone shows at waitpid. */
static void child_release(struct shim *s, int go_fd, int host_network) {
    char byte;
    bool go = !spec.prepare || (send(go_fd, "g", 1, 0) == 1 && read(go_fd, &byte, 1) == 1 && prepare(s, host_network));
    if (go && spec.attached) go = client_await(s);
    s->released_ms = clock_mono_ms();
    if (go && lease_enforce(s)) (void)send(go_fd, "g", 1, 0);
    (void)close(go_fd);
    if (host_network >= 0) (void)close(host_network);
    files_release(s);
}

/* The shim keeps the slave side open too, so a command may close its terminal and open it again. */
static bool terminal_make(struct shim *s) {
    if (!spec.terminal || spec.runtime) return true;
    switchboard_terminal(&s->board, terminal_open(spec.rows, spec.columns, &s->files.terminal_fd));
    if (!s->board.terminal) record_fail(s, "creating the task's terminal", errno);
    return s->board.terminal;
}

static bool pipes_make(struct shim *s) {
    if (!spec.attached || spec.terminal || switchboard_pipes(&s->board, s->files.stdio)) return true;
    record_fail(s, "creating the client pipes", errno);
    return false;
}

/* A value that the kernel refuses is the task's fault, and must not keep the agent from starting others. */
static bool group_make(struct shim *s) {
    struct err err = {0};
    int sys = -cgroup_open(&s->group, &spec, &err);
    /* On version 2 the task leaves the shim's group, which marks its sockets. */
    if (sys == 0 && s->group.version == 2 && s->group.n && !spec.own_network &&
        (sys = socket_mark_pass(s->group.part[0].dir)))
        (void)err_sys(&err, sys, "marking sockets in the task's cgroup");
    if (sys == 0) return true;
    bool refused = sys == EINVAL || sys == ERANGE;
    s->group.ops->remove(&s->group);
    s->record = (struct exit_record){.kind = EXIT_NOT_RUN, .code = refused ? 0 : sys};
    (void)snprintf(s->record.text, sizeof s->record.text, "Cannot apply the task's limits: %s; %s", err.text,
                   refused ? "request a limit that this host supports"
                           : "restart the agent to detect the host's cgroups again");
    return false;
}

/* As fork(2), and closes go[0] in the parent. The child enters its groups itself and says how that went: to move
 * another process, the kernel holds up every fork and exit of the host. */
static pid_t child_fork(const struct shim *s, const int go[2]) {
    int sys;
    pid_t pid = cgroup_clone(&s->group, 0, &sys);
    if (pid == 0 && (send(go[0], &sys, sizeof sys, 0) < 0 || sys)) _exit(127);
    if (pid <= 0) return pid;
    (void)close(go[0]);
    if (read(go[1], &sys, sizeof sys) != sizeof sys) sys = ESRCH;
    if (sys == 0) return pid;
    (void)kill(pid, SIGKILL);
    (void)waitpid(pid, NULL, 0);
    return errno = sys, -1;
}

/* Forks the child into its group, makes the marker and lets it go. Returns -1 to go on. */
static int child_start(struct shim *s) {
    int go[2], status[2], host_network;
    if (s->files.secrets_fd >= 0 && !spec.runtime && shim_secrets_export(s->files.secrets_fd, &spec.command) != 0) {
        record_fail(s, "reading the task's secrets", errno);
        s->record.code = 0; /* no fault of the host */
        return record_write(s);
    }
    if (spec.leased && shim_lease_open(&s->lease, freezer_group(&spec), s->check.title) != 0) {
        record_fail(s, "watching the task's lease", errno);
        return record_write(s);
    }
    if (!shim_lease_holds(&s->lease)) {
        s->record = (struct exit_record){.kind = EXIT_NOT_RUN, .lapsed = true};
        return record_write(s);
    }
    if (shim_namespaces_make(&spec, &host_network) != 0) {
        record_fail(s, "creating the task's network and host name", errno);
        return record_write(s);
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, go) != 0 || pipe2(status, O_CLOEXEC) != 0) {
        record_fail(s, "pipe", errno);
        return record_write(s);
    }
    if (!terminal_make(s) || !pipes_make(s) || !group_make(s)) return record_write(s);
    s->oom_fd = cgroup_oom_watch(&s->group);
    memory_rank_open(&s->rank, &s->group,
                     spec.reserved_mb && descendants_known() ? (uint64_t)spec.reserved_mb << 20 : 0);
    spec.oom_adjustment = s->rank.within;
    output_trim_open(&s->output, spec.sandbox, spec.output_bytes, clock_mono_ms());
    if (spec.runtime) output_trim_times_open(&s->output);
    for (int i = 0; i < OUTPUT_FILES; i++)
        s->board.logs[i] = s->output.files[i].log;
    s->child = child_fork(s, go);
    if (s->child == 0) {
        s->files.go_fd = go[0];
        s->files.status_fd = status[1];
        files_release(s);
        (void)close(go[1]);
        shim_child_run(&spec, &s->files);
    }
    if (s->child < 0) {
        record_fail(s, spec.cgroup_n ? "creating a process in the task's cgroup" : "fork", errno);
        s->group.ops->remove(&s->group);
        return record_write(s);
    }
    (void)close(status[1]);
    for (int i = 0; i < 3 && spec.attached && !spec.terminal; i++)
        (void)close(s->files.stdio[i]);
    int rc = record_reserve();
    if (rc == 0) rc = marker_make("started", s);
    if (rc != 0) {
        (void)kill(s->child, SIGKILL);
        (void)waitpid(s->child, NULL, 0);
        s->group.ops->remove(&s->group);
        if (rc == -EEXIST) return SHIM_NOT_MINE;
        record_fail(s, "writing the start marker and reserving the exit record", -rc);
        return record_write(s);
    }
    child_release(s, go[1], host_network);
    s->status_fd = status[0];
    return -1;
}

/* A task runs on without the socket, but then nobody can look inside. */
static void board_open(struct shim *s) {
    if (spec.terminal && spec.runtime) switchboard_terminal(&s->board, terminal_receive(s->console_fd));
    s->board.launch = shim_nested_launch;
    s->board.ctx = &s->nested;
    s->nested.command = s->child;
    s->board.command = s->child;
    s->board.spares_group = !spec.attached;
    if (!spec.attached) s->board.listener = switchboard_listen(SWITCHBOARD_SOCKET, SOCK_SEQPACKET);
}

static void up_tell(struct shim *s) {
    if (!s->ended) board_open(s);
    if (!spec.attached) up_notify(s);
}

/* End of file without a byte means that exec closed the pipe: the command runs. */
static void status_take(struct shim *s) {
    char text[EXIT_TEXT_MAX];
    ssize_t n = read(s->status_fd, text, sizeof text - 1);
    if (n < 0 && errno == EINTR) return;
    if (n > 0) {
        text[n] = '\0';
        s->record.kind = EXIT_NOT_RUN;
        (void)snprintf(s->record.text, sizeof s->record.text, "%s", text);
    } else if ((!s->ended || spec.brief) && !s->record.kind && !spec.runtime) {
        up_tell(s);
    }
    (void)close(s->status_fd);
    s->status_fd = -1;
}

/* The runtime exits once the command runs, and the shim inherits the command. Until then nothing else is reaped, so
 * the status of a short command is kept. */
static void runtime_reap(struct shim *s) {
    int status;
    if (waitpid(s->child, &status, WNOHANG) <= 0) return;
    s->runtime = false;
    s->child = status == 0 ? shim_number_read(RUNTIME_PID) : 0;
    s->ended = s->child <= 0;
    if (s->ended)
        shim_failure_note("The container's runtime", status, open(RUNTIME_LOG, O_RDONLY | O_CLOEXEC), &s->record);
    else
        up_tell(s);
}

static void children_reap(struct shim *s) {
    int status;
    pid_t pid;
    if (s->runtime) runtime_reap(s);
    if (s->runtime) return;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid == s->preparer) s->preparer = 0, s->preparer_status = status;
        shim_check_reaped(&s->info_check, pid, &spec, &s->group);
        shim_check_reaped(&s->check, pid, &spec, &s->group);
        shim_nested_reaped(&s->nested, pid);
        if (pid != s->child || s->ended) continue;
        s->ended = true;
        s->wait_status = status;
        s->record.run_ms = clock_mono_ms() - s->released_ms;
        shim_init_release(&s->image_init);
    }
    s->others = pid == 0;
}

/* Returns the task's group if a snapshot has paused it. Ending a task takes priority, and the snapshot is retried. */
static const char *frozen_group(void) {
    const char *group = freezer_group(&spec);
    return group && freezer_get(group) != FREEZER_THAWED ? group : NULL;
}

/* Signals every process of the task. kill(-1) misses none in a PID namespace; outside of one it would end the host. */
static void task_signal(const struct shim *s, int sig) {
    const char *frozen = frozen_group();
    if (sig == SIGKILL && !frozen) shim_init_end(&s->image_init);
    if (s->init && getpid() == 1)
        (void)kill(-1, sig);
    else
        descendants_signal(sig);
    if (frozen) (void)freezer_set(frozen, false); /* last, so that a fenced task never runs again */
}

/* A sender outside our PID namespace shows as pid 0, so the task cannot forge an order. */
static bool is_order(const struct shim *s, const struct signalfd_siginfo *info) {
    return !s->init || (info->ssi_code == SI_USER && info->ssi_pid == 0);
}

static int stop_signal(void) {
    return spec.stop_signal ? spec.stop_signal : SIGTERM;
}

static bool stops_first(void) {
    return (spec.runtime != RUNTIME_NONE) != spec.stop_scope_turned;
}

/* An order is read before a SIGCHLD that is pending too, so `ended` may be out of date. */
static void prompt_note(struct shim *s) {
    siginfo_t end = {0};
    if (s->ended) return;
    s->prompted |= waitid(P_PID, (id_t)s->child, &end, WEXITED | WNOHANG | WNOWAIT) != 0 || end.si_pid == 0;
}

static void task_stop(struct shim *s) {
    const char *frozen = frozen_group();
    if (frozen) (void)freezer_set(frozen, false);
    prompt_note(s);
    s->record.stopped |= !s->ended;
    s->stopping = true;
    if (!stops_first())
        task_signal(s, stop_signal());
    else if (!s->ended)
        stop_first(&stop, s->child, stop_signal());
}

static void signals_take(struct shim *s) {
    struct signalfd_siginfo info;
    while (read(s->signal_fd, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo == SIGCHLD) {
            children_reap(s);
        } else if ((s->preparer || s->runtime) && (info.ssi_signo == SHIM_TERMINATE || info.ssi_signo == SHIM_FORCE) &&
                   is_order(s, &info)) {
            s->record = (struct exit_record){.kind = EXIT_NOT_RUN, .text = "Killed during container setup"};
            s->record.stopped = info.ssi_signo == SHIM_TERMINATE;
            task_signal(s, SIGKILL);
        } else if (info.ssi_signo == SHIM_TERMINATE && is_order(s, &info)) {
            task_stop(s);
        } else if (info.ssi_signo == SHIM_FORCE && is_order(s, &info)) {
            prompt_note(s);
            s->stopping = false;
            task_signal(s, SIGKILL);
        } else if (info.ssi_signo == SHIM_INFO_CHECK && is_order(s, &info)) {
            shim_check_start(&s->info_check, &spec, &s->group);
        } else if (info.ssi_signo == SHIM_CHECK && is_order(s, &info)) {
            shim_check_start(&s->check, &spec, &s->group);
        }
    }
}

/* In `sh -c server` the stop signal ends the shell at once. The server must still get its grace period. */
static bool in_grace(const struct shim *s) {
    return s->stopping && s->others && WIFSIGNALED(s->wait_status) && WTERMSIG(s->wait_status) == stop_signal();
}

static bool orphans_due(const struct shim *s) {
    return s->ended && in_grace(s) && stops_first() && stop.signal;
}

/* Of two times for poll(2), of which -1 means for ever. */
static int sooner(int a, int b) {
    return a < 0 || (b >= 0 && b < a) ? b : a;
}

static int wait_ms(const struct shim *s) {
    uint64_t now = clock_mono_ms();
    int looks = sooner(output_trim_wait_ms(&s->output, now), memory_rank_wait_ms(&s->rank, now));
    return sooner(looks, orphans_due(s) ? ORPHANS_PAUSE_MS : -1);
}

/* Returns for how long the shim need not hear that the command runs, or -1. A brief task that ends meanwhile is spared
 * its socket, and wakes shim and agent only once. */
static int unheard_ms(const struct shim *s) {
    uint64_t passed = clock_mono_ms() - s->released_ms;
    return spec.brief && !s->ended && passed < SPEC_BRIEF_MS ? (int)(SPEC_BRIEF_MS - passed) : -1;
}

static void child_wait(struct shim *s) {
    while (!s->ended || s->status_fd >= 0 || in_grace(s)) {
        int unheard = unheard_ms(s);
        struct pollfd fds[4 + SWITCHBOARD_POLLS] = {{.fd = s->signal_fd, .events = POLLIN},
                                                    {.fd = unheard < 0 ? s->status_fd : -1, .events = POLLIN},
                                                    {.fd = s->oom_fd, .events = POLLIN},
                                                    {.fd = s->lease.timer_fd, .events = POLLIN}};
        bool serves =
            !spec.attached || (!s->runtime && s->status_fd < 0); /* An early client waits until there is a command. */
        (void)poll(fds, 4 + (serves ? switchboard_polls(&s->board, fds + 4) : 0), sooner(unheard, wait_ms(s)));
        (void)lease_enforce(s);
        output_trim_look(&s->output, clock_mono_ms());
        memory_rank_look(&s->rank, &s->group, clock_mono_ms());
        if (s->status_fd >= 0 && fds[1].revents) status_take(s);
        if (fds[2].revents && cgroup_oom_take(&s->group)) task_signal(s, SIGKILL);
        if (fds[0].revents) signals_take(s);
        if (orphans_due(s)) stop_orphans(&stop, s->image_init.pid ? s->image_init.pid : getpid());
        if (serves) switchboard_serve(&s->board, fds + 4);
        if (s->board.abandoned) task_signal(s, SIGKILL);
    }
}

/* Kills what the command left behind, including a health check. It waits for them without a time limit, because only
 * then may the end be recorded. An init needs only one kill, which misses no process. */
static void rest_end(const struct shim *s) {
    pid_t pid;
    if (!s->init) {
        descendants_end();
        return;
    }
    if (waitpid(-1, NULL, WNOHANG) < 0) return; /* None is left, and kill(-1) would visit all of the host. */
    task_signal(s, SIGKILL);
    while ((pid = waitpid(-1, NULL, 0)) > 0 || (pid < 0 && errno == EINTR)) {
    }
}

/* Only a task that has taken more than its reservation is to blame when all tasks together run out of memory. */
static void crowding_note(struct shim *s) {
    unsigned long long peak = cgroup_memory_peak(&s->group) >> 20, all = cgroup_memory_of_all(&s->group) >> 20;
    char *text = s->record.text;
    size_t size = sizeof s->record.text;
    size_t n =
        (size_t)snprintf(text, size, "the tasks on %s exceeded their combined %llu MB limit", s->host.nodename, all);
    s->record.oom = spec.reserved_mb && (peak == 0 || peak >= (unsigned)spec.reserved_mb);
    if (s->record.oom)
        (void)snprintf(text + n, size - n, ", and this task used more than its %d MB reservation%s", spec.reserved_mb,
                       RELEASED_MEMORY_ADVICE);
    else
        (void)snprintf(text + n, size - n,
                       ", but this task stayed within its reservation; check the host for tmpfs files");
}

/* Where no control group counts the memory, the largest process stands for the task. */
static uint64_t largest_process_bytes(void) {
    struct rusage used;
    return getrusage(RUSAGE_CHILDREN, &used) == 0 ? (uint64_t)used.ru_maxrss * 1024 : 0;
}

static void end_note(struct shim *s) {
    enum cgroup_oom oom = s->group.ops->oom(&s->group);
    s->record.oom = oom == CGROUP_OOM_LIMIT;
    if (s->record.kind == EXIT_NOT_RUN) return;
    uint64_t peak = cgroup_memory_peak(&s->group);
    s->record.measured = true;
    s->record.unprompted = !s->prompted;
    s->record.peak_bytes = peak ? peak : largest_process_bytes();
    if (peak && s->record.oom)
        (void)snprintf(s->record.text, sizeof s->record.text, "after using %llu MB, memory limit exceeded",
                       (unsigned long long)(peak >> 20));
    if (oom == CGROUP_OOM_AGENT) crowding_note(s);
    if (oom == CGROUP_OOM_HOST)
        (void)snprintf(s->record.text, sizeof s->record.text,
                       "the host %s ran out of memory and killed a task process, although the task was within its "
                       "limit; free host memory, or lower the agent's --resources",
                       s->host.nodename);
    if (oom == CGROUP_OOM_NONE && cgroup_forks_refused(&s->group))
        (void)snprintf(s->record.text, sizeof s->record.text,
                       "fork failed; the task is limited to %llu processes and threads", (unsigned long long)spec.pids);
    if (WIFSIGNALED(s->wait_status)) {
        s->record.kind = EXIT_SIGNAL;
        s->record.code = WTERMSIG(s->wait_status);
    } else {
        s->record.kind = EXIT_STATUS;
        s->record.code = WEXITSTATUS(s->wait_status);
    }
}

int shim_main(int argc, char **argv) {
    if (argc == 2 && !strcmp(argv[1], AFFINITY_HOOK_FLAG)) return affinity_hook_run();
    if (argc != 3 || strcmp(argv[1], "--dir") != 0) {
        static const char usage[] = "usage: conclave shim --dir DIR (started by the agent for each task)\n";
        ssize_t n = write(STDERR_FILENO, usage, sizeof usage - 1);
        return n < 0 ? 64 : 64;
    }
    (void)prctl(PR_SET_NAME, "conclave-shim");
    (void)setsid(); /* fails if the spawn made the session already */
    struct shim s = {.init = getpid() == 1, .lock_fd = -1, .status_fd = -1, .check.title = argv[0]};
    s.lease.timer_fd = -1;
    s.info_check = (struct shim_check){.title = argv[0], .info = true};
    s.nested = (struct shim_nested){.task = &spec, .group = &s.group, .board = &s.board, .title = argv[0]};
    switchboard_init(&s.board);
    s.files.tmp_fd = directory_fd_take(SHIM_FD_TMP);
    s.files.var_tmp_fd = directory_fd_take(SHIM_FD_VAR_TMP);
    s.preparer_files = directory_fd_take(PREPARER_FD_CACHE) >= 0;
    (void)close_range(s.preparer_files ? PREPARER_FD_LOCKS : PREPARER_FD_PROGRAM, SHIM_FD_NETWORK - 1, 0);
    if (!shim_joined_network()) (void)close(SHIM_FD_NETWORK);
    bool volumes = s.preparer_files && fcntl(PREPARER_FD_VOLUMES, F_SETFD, FD_CLOEXEC) == 0;
    s.files.volumes_fd = volumes ? PREPARER_FD_VOLUMES : -1;
    if (!volumes) (void)close(PREPARER_FD_VOLUMES);
    s.files.secrets_fd = shim_secrets_take();
    (void)close_range(SHIM_FD_SECRETS + 1, ~0U, 0);
    if (fcntl(SHIM_FD_NOTICE, F_SETFD, FD_CLOEXEC) < 0) (void)open("/dev/null", O_WRONLY | O_CLOEXEC);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    (void)umask(022);
    (void)uname(&s.host);
    int rc = directory_take(&s);
    if (rc >= 0) return rc;
    s.signal_fd = signals_open();
    rc = child_start(&s);
    if (rc >= 0) return rc;
    child_wait(&s);
    rest_end(&s);
    if (s.image_init.pid) output_pipes_drain(s.image_init.pipes);
    switchboard_drain(&s.board, spec.attached ? CLIENT_DRAIN_MS : 0);
    output_trim_look(&s.output, UINT64_MAX); /* what it wrote last */
    end_note(&s);
    s.record.lapsed = s.lapsed && s.record.kind != EXIT_STATUS;    /* or it had exited by itself a moment before */
    if (!s.init || s.record.oom || *s.record.text) spec.spare = 0; /* The text names any limit that the task has met. */
    cgroup_retire(&s.group, &spec);
    cgroup_leave(&spec);
    return record_write(&s);
}
