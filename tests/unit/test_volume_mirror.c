/* SPDX-License-Identifier: Apache-2.0
 * The copier's mirror and manifest. GNU tar is the independent judge of whether two trees are equal. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "agent/volumes/copier/manifest.h"
#include "agent/volumes/copier/mirror.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/copier/tree_copy.h"
#include "base/rng.h"
#include "base/files/tree.h"

#define TAR "tar --sort=name --xattrs --pax-option=delete=atime,delete=ctime,exthdr.name=x -cf - -C"
#define MB  (1 << 20)

static char top[PATH_MAX];
static struct err err;

#define assert_ok(call)                                                                                                \
    do {                                                                                                               \
        if (call) fail_msg("%s", err.text);                                                                            \
    } while (0)

__attribute__((format(printf, 1, 2))) static void shell(const char *format, ...) {
    char line[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (system(line) != 0) fail_msg("failed: %s", line);
}

static int directory(int dir_fd, const char *name) {
    (void)mkdirat(dir_fd, name, 0755);
    int fd = openat(dir_fd, name, OPEN_DIRECTORY);
    assert_true(fd >= 0);
    return fd;
}

static int setup(void **state) {
    const char *tmp = getenv("TMPDIR");
    (void)state;
    (void)snprintf(top, sizeof top, "%s/mirror-XXXXXX", tmp ? tmp : "/tmp");
    return !mkdtemp(top) || chdir(top) || mkdir("source", 0755);
}

static int teardown(void **state) {
    (void)state;
    return chdir("/") || tree_remove(AT_FDCWD, top, NULL);
}

static void assert_same_tree(const char *a, const char *b) {
    shell("test \"$(" TAR " %s . | cksum)\" = \"$(" TAR " %s . | cksum)\"", a, b);
}

struct snapshot {
    int fd;
    struct mirror_options options;
    struct mirror *mirror;
};

static struct snapshot snapshot_begin(const char *name, const char *previous) {
    struct snapshot s = {.fd = directory(AT_FDCWD, name)};
    s.options = (struct mirror_options){directory(AT_FDCWD, "source"), directory(s.fd, "data"),
                                        directory(s.fd, "scratch"), .recheck_bytes = UINT64_MAX};
    if (previous) {
        int fd = directory(AT_FDCWD, previous);
        s.options.previous_fd = directory(fd, "data");
        s.options.previous_manifest = manifest_open(fd, "manifest", false);
    }
    assert_ok(mirror_open(&s.options, &s.mirror, &err));
    return s;
}

/* No write is in progress, so every later one gets at least the time of the kernel's coarse clock. */
static struct mirror_pass pass_from_now(bool paused) {
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return (struct mirror_pass){(uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec, .paused = paused};
}

static struct tree_size snapshot_finish(struct snapshot s) {
    const struct mirror_pass pass = pass_from_now(true);
    struct tree_size size = {0};
    assert_ok(mirror_run(s.mirror, &pass, &err));
    assert_ok(tree_seal_draft(s.fd, mirror_manifest(s.mirror), &size, &err));
    mirror_close(s.mirror);
    if (s.options.previous_manifest) (void)fclose(s.options.previous_manifest);
    assert_ok(tree_remove(s.fd, "scratch", &err));
    return size;
}

static int verify(const char *point) {
    int fd = directory(AT_FDCWD, point);
    return tree_verify(fd, directory(fd, "data"), &err);
}

/* ---- random changes ---- */

static struct rng rng;
static atomic_bool churning;

static const char *random_path(char ret[32]) {
    char *end = stpcpy(ret, "source");
    for (uint64_t depth = rng_between(&rng, 1, 3); depth; depth--)
        end += snprintf(end, 3, "/%c", (int)('a' + rng_below(&rng, 4)));
    return ret;
}

static int random_write(const char *path) {
    static uint8_t data[40000];
    off_t offset = (off_t)rng_below(&rng, rng_below(&rng, 8) ? 20000 : 5 * MB);
    size_t len = rng_between(&rng, 1, sizeof data);
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK, 0644);
    uint64_t kind = rng_below(&rng, 8);
    bool done;
    if (fd < 0) return -1;
    if (kind == 0)
        done = ftruncate(fd, offset) == 0;
    else if (kind == 1)
        done = fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset / 2, (off_t)3 * MB) == 0;
    else
        done = pwrite(fd, memset(data, (int)rng_below(&rng, 4), len), len, offset) > 0;
    return close(fd) || !done;
}

/* Many of these fail, which is harmless. */
static int random_change(void) {
    char a[32], b[32];
    (void)random_path(a);
    (void)random_path(b);
    switch (rng_below(&rng, 16)) {
    case 0:
    case 1:
        (void)unlink(a);
        return mkdir(a, 0755);
    case 2:
        return rename(a, b);
    case 3:
        return renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE);
    case 4:
    case 5:
        return link(a, b);
    case 6:
    case 7:
        return remove(a);
    case 8:
        return rng_below(&rng, 2) ? symlink(b, a) : mkfifo(a, 0600);
    case 9:
        return chmod(a, 0700 | (mode_t)rng_below(&rng, 010000));
    case 10:
        return rng_below(&rng, 2) ? lsetxattr(a, "user.x", b, strlen(b), 0) : lremovexattr(a, "user.x");
    default:
        return random_write(a);
    }
}

static void *churn(void *unused) {
    for (unsigned i = 0; i < 300 && churning; i++)
        (void)random_change();
    return unused;
}

static void a_quiet_pass_gives_an_exact_copy_and_leaves_the_previous_snapshot_alone(void **state) {
    const char *text = getenv("MIRROR_ROUNDS");
    (void)state;
    rng_seed(&rng, 1);
    for (long round = 0; round < (text ? strtol(text, NULL, 10) : 8); round++) {
        const struct snapshot s = snapshot_begin("new", round ? "old" : NULL);
        for (unsigned i = 0; i < 3; i++) {
            const struct mirror_pass pass = pass_from_now(false);
            pthread_t thread;
            churning = i == 1;
            assert_int_equal(pthread_create(&thread, NULL, churn, NULL), 0);
            int rc = mirror_run(s.mirror, &pass, &err);
            churning = false;
            (void)pthread_join(thread, NULL);
            assert_ok(rc);
            for (uint64_t n = rng_below(&rng, 100); n; n--)
                (void)random_change();
        }
        (void)snapshot_finish(s);
        assert_same_tree("source", "new/data");
        int restored = directory(AT_FDCWD, "restored");
        assert_ok(tree_copy(s.options.to_fd, restored, &err));
        assert_ok(tree_verify(s.fd, restored, &err));
        if (round % 4 == 3) assert_same_tree("source", "restored");
        if (round) assert_ok(verify("old"));
        shell("rm -rf old restored && mv new old");
    }
}

/* ---- particular trees ---- */

static void unchanged_files_are_shared_but_separate_files_never_become_links(void **state) {
    (void)state;
    shell("cd source && seq 500000 >big && echo x >a && ln a b");
    const struct tree_size first = snapshot_finish(snapshot_begin("one", NULL));
    shell("cd source && rm b && cp -a a b");
    const struct tree_size second = snapshot_finish(snapshot_begin("two", "one"));
    assert_true(first.own_bytes == first.bytes && second.own_bytes < second.bytes / 20);
    shell("test one/data/big -ef two/data/big && ! test two/data/a -ef two/data/b");
}

static void damage_is_detected_and_not_inherited(void **state) {
    static const char *const damages[] = {
        "printf X | dd of=data/d/f bs=1 seek=9000 conv=notrunc status=none && touch -r ../source/d/f data/d/f",
        "truncate -s +1 data/d/f",
        "chmod 600 data/d/f",
        "rm data/d/f",
        "rm data/link",
        "touch data/d/extra",
        "ln -sfn elsewhere data/link",
        "truncate -s -1 manifest",
        "rm manifest",
        "printf XX | dd of=manifest bs=1 seek=100 conv=notrunc status=none"};
    (void)state;
    shell("cd source && mkdir d && seq 9000 >d/f && chmod 644 d/f && ln -s d link");
    for (size_t i = 0; i < sizeof damages / sizeof *damages; i++) {
        (void)snapshot_finish(snapshot_begin("one", NULL));
        shell("cd one && %s", damages[i]);
        assert_int_equal(verify("one"), ERR_CORRUPT);
        (void)snapshot_finish(snapshot_begin("two", "one"));
        assert_ok(verify("two"));
        shell("diff -r source two/data && rm -r one two");
    }
}

static void links_are_not_followed_and_holes_are_not_read(void **state) {
    const struct mirror_pass pass = {0};
    (void)state;
    shell("mkdir outside && cd source && ln -s \"$PWD/../outside\" d && truncate -s 1T hole && echo end >>hole");
    assert_int_equal(mknod("source/socket", S_IFSOCK | 0600, 0), 0);
    const struct snapshot s = snapshot_begin("one", NULL);
    assert_ok(mirror_run(s.mirror, &pass, &err));
    shell("cd source && rm d && mkdir d && touch d/f");
    assert_true(snapshot_finish(s).bytes < MB);
    shell("rmdir outside && cd one/data && test -f d/f -a ! -e socket -a \"$(tail -c 4 hole)\" = end");
}

static void the_depth_limit_is_that_of_archives(void **state) {
    int fd = directory(AT_FDCWD, "source");
    (void)state;
    for (unsigned depth = 1; depth < TAR_DEPTH_MAX; depth++)
        fd = directory(fd, "a-long-name");
    (void)snapshot_finish(snapshot_begin("one", NULL));
    (void)directory(fd, "too-deep");
    assert_int_equal(tree_copy(directory(AT_FDCWD, "source"), directory(AT_FDCWD, "copy"), &err), ERR_LIMIT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_quiet_pass_gives_an_exact_copy_and_leaves_the_previous_snapshot_alone),
        TEST(unchanged_files_are_shared_but_separate_files_never_become_links),
        TEST(damage_is_detected_and_not_inherited),
        TEST(links_are_not_followed_and_holes_are_not_read),
        TEST(the_depth_limit_is_that_of_archives),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
