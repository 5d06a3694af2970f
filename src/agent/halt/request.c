/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/halt/request.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/common/crash_point.h"

#define LETTER_AT_WORK '.'
#define LETTER_DONE    '!'

static const char causes[] = {[HALT_TASKS] = 'T', [HALT_SHUTDOWN] = 'S', [HALT_REBOOT] = 'R'};

static bool letter_add(int fd, char byte) {
    return CRASH_POINT("halt", write(fd, &byte, 1)) == 1;
}

static int letter_at(int fd, off_t at) {
    char byte;
    return pread(fd, &byte, 1, at) == 1 ? byte : 0;
}

int halt_request_open(int meta_fd) {
    return openat(meta_fd, HALT_FILE, O_RDWR | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);
}

bool halt_request_make(int fd, enum halt halt) {
    return TEMP_FAILURE_RETRY(flock(fd, LOCK_EX)) == 0 && CRASH_POINT("halt", ftruncate(fd, 0)) == 0 &&
           letter_add(fd, causes[halt]);
}

off_t halt_request_progress(int fd, bool *ret_done) {
    off_t size = lseek(fd, 0, SEEK_END);
    *ret_done = size > 0 && letter_at(fd, size - 1) == LETTER_DONE;
    return size;
}

enum halt halt_request_read(int fd) {
    const char *cause = memchr(causes, letter_at(fd, 0), sizeof causes);
    return cause ? (enum halt)(cause - causes) : HALT_NONE;
}

void halt_request_answer(int fd, bool done) {
    bool said;
    if (halt_request_progress(fd, &said) > 0 && !said) (void)letter_add(fd, done ? LETTER_DONE : LETTER_AT_WORK);
}

bool halt_request_clear(int fd) {
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) return errno != EWOULDBLOCK;
    if (lseek(fd, 0, SEEK_END) > 0) (void)!CRASH_POINT("halt", ftruncate(fd, 0));
    (void)flock(fd, LOCK_UN);
    return true;
}
