/* SPDX-License-Identifier: Apache-2.0
 * A preloaded library that gives a process the simulated date. Monotonic clocks are not changed.
 *
 * wall_clock.py appends steps to a shared table. Each step takes effect at a real time, so all processes step at once.
 * The same table converts the times of files, which therefore age with the calendar. libfaketime does neither, and has
 * no effect on Go programs. */
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define HOST_TABLE "/etc/year-clock"
#define STEPS_MAX  65535
#define NS_PER_S   INT64_C(1000000000)

struct table {
    int64_t count;
    int64_t real_end_s; /* A later time is a simulated one that a program has stored, and is not converted again. */
    struct {
        int64_t real_ns, offset_s;
    } steps[STEPS_MAX];
};

static const struct table *table;
static int (*real_clock)(clockid_t, struct timespec *);

static int64_t simulated_s(int64_t seconds, int64_t nanoseconds) {
    if (!table || seconds < 0 || seconds >= table->real_end_s) return seconds;
    int64_t low = 0, high = __atomic_load_n(&table->count, __ATOMIC_ACQUIRE);
    while (low < high) {
        const int64_t middle = (low + high) / 2;
        if (table->steps[middle].real_ns <= seconds * NS_PER_S + nanoseconds)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? seconds + table->steps[low - 1].offset_s : seconds;
}

static int clock_read(clockid_t id, struct timespec *ret) {
    const int rc = real_clock ? real_clock(id, ret) : (int)syscall(SYS_clock_gettime, id, ret);
    if (rc == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE))
        ret->tv_sec = simulated_s(ret->tv_sec, ret->tv_nsec);
    return rc;
}

int clock_gettime(clockid_t id, struct timespec *ret) {
    return clock_read(id, ret);
}

int gettimeofday(struct timeval *restrict ret, void *restrict zone) {
    struct timespec now = {0};
    (void)zone;
    (void)clock_read(CLOCK_REALTIME, &now);
    *ret = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *ret) {
    struct timespec now = {0};
    (void)clock_read(CLOCK_REALTIME, &now);
    if (ret) *ret = now.tv_sec;
    return now.tv_sec;
}

/* ---- the times of files ---- */

static int status_convert(long rc, struct stat *st) {
    if (rc != 0) return (int)rc;
    st->st_mtim.tv_sec = simulated_s(st->st_mtim.tv_sec, st->st_mtim.tv_nsec);
    st->st_ctim.tv_sec = simulated_s(st->st_ctim.tv_sec, st->st_ctim.tv_nsec);
    return 0;
}

int fstatat(int dir_fd, const char *restrict path, struct stat *restrict ret, int flags) {
    return status_convert(syscall(SYS_newfstatat, dir_fd, path, ret, flags), ret);
}

int fstat(int fd, struct stat *ret) {
    return status_convert(syscall(SYS_fstat, fd, ret), ret);
}

int stat(const char *restrict path, struct stat *restrict ret) {
    return fstatat(AT_FDCWD, path, ret, 0);
}

int lstat(const char *restrict path, struct stat *restrict ret) {
    return fstatat(AT_FDCWD, path, ret, AT_SYMLINK_NOFOLLOW);
}

/* On a 64-bit system, these are the same functions. */
__asm__(".globl fstatat64, fstat64, stat64, lstat64\n"
        ".set fstatat64, fstatat\n.set fstat64, fstat\n.set stat64, stat\n.set lstat64, lstat");

int statx(int dir_fd, const char *restrict path, int flags, unsigned mask, struct statx *restrict ret) {
    if (syscall(SYS_statx, dir_fd, path, flags, mask, ret) != 0) return -1;
    ret->stx_mtime.tv_sec = simulated_s(ret->stx_mtime.tv_sec, ret->stx_mtime.tv_nsec);
    ret->stx_ctime.tv_sec = simulated_s(ret->stx_ctime.tv_sec, ret->stx_ctime.tv_nsec);
    return 0;
}

/* ---- Go programs ---- */

/* Go bypasses the C library, and looks its clock up in the vDSO. This is the smallest image that it accepts as one. */
static struct image {
    Elf64_Ehdr header;
    Elf64_Phdr segments[2];
    Elf64_Dyn dynamic[5];
    Elf64_Sym symbols[2];
    Elf64_Verdef version;
    Elf32_Word hash[5];
    char names[32];
} image = {
    .header = {.e_phoff = offsetof(struct image, segments), .e_phnum = 2},
    .segments = {{.p_type = PT_LOAD}, {.p_type = PT_DYNAMIC, .p_offset = offsetof(struct image, dynamic)}},
    .dynamic = {{DT_STRTAB, {offsetof(struct image, names)}},
                {DT_SYMTAB, {offsetof(struct image, symbols)}},
                {DT_HASH, {offsetof(struct image, hash)}},
                {DT_VERDEF, {offsetof(struct image, version)}}},
    .symbols = {[1] = {.st_info = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC), .st_shndx = 1}},
    .version = {.vd_flags = VER_FLG_BASE},
    .hash = {1, 2, 1}, /* one bucket, two chain entries, and the bucket's symbol */
#ifdef __aarch64__
    .names = "__kernel_clock_gettime",
#else
    .names = "__vdso_clock_gettime",
#endif
};

/* The auxiliary vector follows the environment. */
static void vdso_replace(char **environment) {
    while (*environment)
        environment++;
    image.symbols[1].st_value = (uintptr_t)clock_read - (uintptr_t)&image;
    for (Elf64_auxv_t *entry = (void *)(environment + 1); entry->a_type != AT_NULL; entry++)
        if (entry->a_type == AT_SYSINFO_EHDR) entry->a_un.a_val = (uintptr_t)&image;
}

/* A Go program gets the simulated date only if YEAR_CLOCK names its table. restic keeps the real one, like the S3
 * server that checks its signatures. */
__attribute__((constructor)) static void table_open(int argc, char **argv) {
    const int saved_errno = errno;
    const char *named = getenv("YEAR_CLOCK");
    const int fd = open(named ? named : HOST_TABLE, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        const void *mapped = mmap(NULL, sizeof *table, PROT_READ, MAP_SHARED, fd, 0);
        if (mapped != MAP_FAILED) table = mapped;
        (void)close(fd);
    }
    *(void **)&real_clock = dlsym(RTLD_NEXT, "clock_gettime");
    if (named) vdso_replace(argv + argc + 1);
    errno = saved_errno;
}
