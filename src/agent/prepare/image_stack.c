/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/image_stack.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/prepare/paths.h"
#include "base/text_file.h"

#define KEY_BYTES_MAX 64

static bool key_is_valid(const char *key) {
    return *key == STACK_OF_LAYER && key[1] && !key[1 + strspn(key + 1, "0123456789abcdef")];
}

int stack_load(int dir_fd, const char *image, struct stack *ret, struct err *err) {
    char text[STACK_LAYERS_MAX * KEY_BYTES_MAX] = "", *rest = text;
    const char *name = basename(image);
    *ret = (struct stack){0};
    if (*name != STACK_OF_IMAGE) {
        ret->layers[ret->count++] = image;
        return 0;
    }
    (void)text_file_read(dir_fd, text_of("%s/" STACK_FILE, image), text, sizeof text);
    do {
        const char *key = strsep(&rest, "\n");
        if (!key_is_valid(key) || ret->count == STACK_LAYERS_MAX)
            return err_set(err, ERR_CORRUPT, "the image's layer list is corrupt: remove %.150s", image);
        ret->layers[ret->count++] = text_of("%.*s%s", (int)(name - image), image, key);
    } while (rest && *rest);
    return 0;
}

static bool is_lost(const struct cache *c, const char *key, const char *name) {
    return faccessat(c->dir_fd, text_of("%s/%s", key, name), F_OK, 0) != 0 && errno == ENOENT;
}

static const char *verified; /* the keys of the layers that were found complete; NULL: layers are not verified */

void stack_verify_layers(void) {
    verified = "";
}

static bool lacks_files(const struct cache *c, const char *key) {
    char count[24];
    if (!verified || strstr(verified, key)) return false;
    if (!text_file_read(c->dir_fd, text_of("%s/" STACK_COUNT, key), count, sizeof count)) return false;
    if (cache_count_files(c, text_of("%s/" STACK_ROOT, key)) < strtoull(count, NULL, 10)) return true;
    verified = text_of("%s %s", verified, key);
    return false;
}

static bool is_damaged(const struct cache *c, const char *key) {
    if (*key != STACK_OF_IMAGE) return is_lost(c, key, STACK_ROOT) || lacks_files(c, key);
    return is_lost(c, key, STACK_FILE) || is_lost(c, key, "config.json");
}

bool stack_entry_use(const struct cache *c, const char *key) {
    if (!cache_use(c, key)) return false;
    if (!is_damaged(c, key)) return true;
    cache_discard_if(c, key, is_damaged);
    return cache_use(c, key);
}

/* The lowest layer is used last, so that it is evicted after all that need it. */
bool stack_use(const struct cache *c, const char *image) {
    struct stack stack;
    if (!stack_entry_use(c, image) || stack_load(c->dir_fd, image, &stack, NULL) != 0) return false;
    while (stack.count > 0)
        if (!stack_entry_use(c, stack.layers[--stack.count])) return false;
    return true;
}

static int layer_damaged(const char *entry, struct err *err) {
    char whole[PATH_MAX];
    return err_set(err, ERR_CORRUPT, "a layer in the agent's image store is missing files: remove %.180s",
                   realpath(entry, whole) ? whole : entry);
}

/* Directories are named by descriptors, because paths may hold commas. With "volatile" the unmount syncs nothing. The
 * other options keep `upper` whole in itself, whatever the kernel's defaults are, because it may become a layer. */
int stack_mount(const struct stack *stack, const char *upper, const char *work, const char *target, struct err *err) {
    int fds[STACK_LAYERS_MAX + 2];
    size_t count = 0;
    const char *options = "volatile,index=off,metacopy=off";
    int rc = 0;
    for (; rc == 0 && count < stack->count + 2; count++) {
        static const char *const keys[] = {",upperdir=", ",workdir=", ",lowerdir=", ":"};
        const char *entry = count < 2 ? NULL : stack->layers[stack->count + 1 - count];
        const char *path = entry ? text_of("%s/" STACK_ROOT, entry) : count == 0 ? upper : work;
        fds[count] = path_open(AT_FDCWD, path, O_PATH | O_DIRECTORY | O_NOFOLLOW, 0);
        if (fds[count] < 0)
            rc = entry && errno == ENOENT ? layer_damaged(entry, err)
                                          : err_sys(err, errno, "opening layer %.150s", path);
        options = text_of("%s%s/proc/self/fd/%d", options, keys[count < 3 ? count : 3], fds[count]);
    }
    if (rc == 0 && mount("overlay", target, "overlay", MS_NODEV, options) != 0)
        rc = err_sys(err, errno,
                     "the agent's --work-dir must be on a file system that supports overlayfs, such as ext4");
    while (count > 0)
        (void)close(fds[--count]);
    return rc;
}
