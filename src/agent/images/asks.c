/* SPDX-License-Identifier: Apache-2.0
 * The agent's side of pushed/wanted (agent/common/pushed_files.h). Its files are small and never synced. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/pushed_files.h"
#include "agent/common/sealed.h"
#include "agent/images/private.h"
#include "base/text_file.h"

#define NAME_BYTES (ASK_KEY_BYTES + sizeof PUSHED_ANSWER)

static bool ask_read(int dir_fd, struct ask *ask) {
    char name[NAME_BYTES], text[sizeof ask->role + sizeof ask->reference] = "";
    (void)snprintf(name, sizeof name, "%s" PUSHED_ASK, ask->key);
    (void)text_file_read(dir_fd, name, text, sizeof text);
    size_t len = strcspn(text, "\n");
    if (!text[len] || len >= sizeof ask->role || strlen(text + len + 1) >= sizeof ask->reference) return false;
    text[len] = '\0';
    memcpy(ask->role, text, len + 1);
    memcpy(ask->reference, text + len + 1, strlen(text + len + 1) + 1);
    return true;
}

/* Keys are served in a circle, so that an image that cannot be had keeps no other waiting. */
static bool comes_sooner(const char *key, const char *than, const char *last) {
    bool wraps = strcmp(key, last) <= 0, other_wraps = strcmp(than, last) <= 0;
    return !*than || (wraps == other_wraps ? strcmp(key, than) < 0 : other_wraps);
}

bool ask_next(int work_fd, struct ask *ask) {
    char best[ASK_KEY_BYTES] = "";
    int fd = openat(work_fd, PUSHED_WANTED, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    if (!dir) return false;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        size_t len = strcspn(entry->d_name, ".");
        char key[ASK_KEY_BYTES];
        struct stat st;
        if (len == 0 || len >= sizeof key || fstatat(fd, entry->d_name, &st, 0) != 0) continue;
        (void)snprintf(key, sizeof key, "%.*s", (int)len, entry->d_name);
        if (st.st_mtime + PUSHED_ASK_S < time(NULL))
            (void)unlinkat(fd, entry->d_name, 0);
        else if (!strcmp(entry->d_name + len, PUSHED_ASK) && comes_sooner(key, best, ask->key))
            memcpy(best, key, sizeof best);
    }
    memcpy(ask->key, best, sizeof best);
    bool found = *best && ask_read(fd, ask);
    (void)closedir(dir);
    return found;
}

void ask_answer(int work_fd, const struct ask *ask, char mark, const char *text) {
    char name[NAME_BYTES], answer[250];
    int fd = *ask->key ? openat(work_fd, PUSHED_WANTED, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fd < 0) return;
    (void)snprintf(name, sizeof name, "%s" PUSHED_ASK, ask->key);
    if (mark != PUSHED_WAIT) (void)unlinkat(fd, name, 0);
    (void)snprintf(name, sizeof name, "%s" PUSHED_ANSWER, ask->key);
    (void)snprintf(answer, sizeof answer, "%c%.248s", mark, text);
    (void)file_replace(fd, name, answer, strlen(answer), false, NULL);
    (void)close(fd);
}
