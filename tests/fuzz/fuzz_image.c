/* SPDX-License-Identifier: Apache-2.0
 * What the preparer reads of an image. The first line is its manifest and its configuration, and the rest is its
 * /etc/passwd, its /etc/group, the list of its layers and the name of an entry in one. No image gains a capability,
 * lifts no_new_privs, or gets the user number that means "stay root". */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/prepare/image_manifest.h"
#include "agent/prepare/image_stack.h"
#include "agent/common/image_user.h"
#include "agent/prepare/oci_process.h"
#include "agent/prepare/paths.h"
#include "wire/arena.h"
#include "base/check.h"
#include "wire/container_values.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct arena arena; /* The preparer leaves its memory to its exit, so here it comes from an arena. */
static char root[] = "/tmp/fuzz_image.XXXXXX";
static int root_fd = -1, table_fd;

static void *memory_take(size_t size) {
    void *memory = arena_alloc(&arena, size);
    CHECK(memory);
    return memory;
}

static void memory_leave(void *memory) {
    (void)memory;
}

char *text_of(const char *fmt, ...) {
    va_list ap;
    char *text;
    va_start(ap, fmt);
    int n = vasprintf(&text, fmt, ap);
    va_end(ap);
    CHECK(n >= 0);
    char *copy = memcpy(memory_take((size_t)n + 1), text, (size_t)n + 1);
    free(text);
    return copy;
}

bool cache_use(const struct cache *c, const char *key) {
    (void)c, (void)key;
    return false;
}

uint64_t cache_count_files(const struct cache *c, const char *path) {
    (void)c, (void)path;
    return 0;
}

void cache_discard_if(const struct cache *c, const char *key,
                      bool (*is_damaged)(const struct cache *c, const char *key)) {
    (void)c, (void)key, (void)is_damaged;
}

static void root_remove(void) {
    (void)unlinkat(root_fd, "etc", 0);
    (void)unlinkat(root_fd, "group", 0);
    (void)unlinkat(root_fd, "i", 0);
    (void)unlinkat(root_fd, STACK_FILE, 0);
    (void)unlinkat(root_fd, "passwd", 0);
    (void)rmdir(root);
}

static void root_make(void) {
    root_fd = mkdtemp(root) ? open(root, O_PATH | O_CLOEXEC) : -1;
    CHECK(root_fd >= 0);
    table_fd = openat(root_fd, "passwd", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool made = table_fd >= 0 && symlinkat("/", root_fd, "etc") == 0 && symlinkat("passwd", root_fd, "group") == 0;
    CHECK(made && symlinkat(".", root_fd, "i") == 0 && symlinkat("passwd", root_fd, STACK_FILE) == 0);
    (void)atexit(root_remove);
}

static void image_check(const json_t *config) {
    Mesos__V1__CommandInfo command = MESOS__V1__COMMAND_INFO__INIT;
    const Conclave__Prepare__Order order = {.command = &command};
    struct job job = {.order = &order};
    const char *user = json_string_value(json_object_get(config, "User"));
    json_t *process;
    const char *signal = json_string_value(json_object_get(config, "StopSignal"));
    CHECK(!signal || (signal_number(signal) >= 0 && signal_number(signal) <= 64));
    job.request.image = "image";
    command.user = (char *)"nobody"; /* so its owner need not have the right to run as root */
    if (image_user_find(root_fd, user ? user : "app", &job.user, NULL) != 0) return;
    CHECK(job.user.uid != (uid_t)-1 && job.user.group_n <= JOB_GROUPS_MAX);
    if (oci_process_make(&job, config, image_user_home(root_fd, job.user.uid), &process, NULL) != 0) return;
    CHECK(*json_string_value(json_object_get(process, "cwd")) == '/');
    CHECK(json_is_true(json_object_get(process, "noNewPrivileges")));
    CHECK(json_array_size(json_object_get(json_object_get(process, "capabilities"), "bounding")) == 0);
}

/* No digest leads out of the layout. */
static void manifest_check(const json_t *manifest) {
    const json_t *layers = json_object_get(manifest, "layers");
    const char *chosen = index_choose(manifest, "amd64");
    CHECK(!chosen || (manifest_is_index(manifest) && image_digest_valid(chosen)));
    if (!manifest_is_image(manifest)) return;
    for (size_t i = 0; i < json_array_size(layers); i++)
        CHECK(!strchr(descriptor_path(json_array_get(layers, i)), '.'));
}

/* The name of a layer's entry has one form, and no part of that leads upwards. */
static void name_check(const char *name) {
    char once[PATH_MAX], twice[PATH_MAX];
    if (!path_normalise(name, once)) return;
    CHECK(*once == '/' && !strstr(text_of("%s/", once), "/../") && !strstr(once, "//"));
    CHECK(path_normalise(once, twice) && !strcmp(once, twice));
}

static void stack_check(void) {
    struct stack stack;
    if (stack_load(root_fd, "./i", &stack, NULL) != 0) return;
    CHECK(stack.count > 0);
    for (size_t i = 0; i < stack.count; i++)
        CHECK(!strncmp(stack.layers[i], "./l", 3) && !strpbrk(stack.layers[i] + 2, "./"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *table = size ? memchr(data, '\n', size) : NULL;
    if (!table) return 0;
    if (root_fd < 0) root_make();
    size_t len = size - (size_t)(++table - data);
    bool written = pwrite(table_fd, table, len, 0) == (ssize_t)len && ftruncate(table_fd, (off_t)len) == 0;
    CHECK(written);
    arena_init(&arena, 256u << 20);
    json_set_alloc_funcs(memory_take, memory_leave);
    const json_t *first = json_loadb((const char *)data, size - len, 0, NULL);
    manifest_check(first);
    image_check(first);
    name_check(text_of("%.*s", (int)len, (const char *)table));
    stack_check();
    arena_done(&arena);
    return 0;
}
