/* SPDX-License-Identifier: Apache-2.0
 * The archive that conclave cp receives: whatever it holds, nothing outside the destination changes. Header checksums
 * are repaired, so that mutations reach the extractor. */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/volumes/copier/cp.h"
#include "base/check.h"
#include "base/files/tree.h"

enum { BLOCK = 512, CHECKSUM_AT = 148, CHECKSUM_BYTES = 8, MAGIC_AT = 257 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int input_open(const uint8_t *data, size_t size) {
    int fd = memfd_create("archive", 0);
    CHECK(fd >= 0 && pwrite(fd, data, size, 0) == (ssize_t)size);
    for (size_t at = 0; at + BLOCK <= size; at += BLOCK) {
        char text[16];
        unsigned sum = 0;
        if (data[at + MAGIC_AT] != 'u') continue;
        for (size_t i = 0; i < BLOCK; i++)
            sum += i >= CHECKSUM_AT && i < CHECKSUM_AT + CHECKSUM_BYTES ? ' ' : data[at + i];
        (void)snprintf(text, sizeof text, "%07o", sum);
        CHECK(pwrite(fd, text, CHECKSUM_BYTES, (off_t)at + CHECKSUM_AT) == CHECKSUM_BYTES);
    }
    return fd;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char top[] = "/tmp/conclave-fuzz-cp-XXXXXX", work[sizeof top + sizeof "/w"];
    struct stat st;
    CHECK(mkdtemp(top));
    (void)snprintf(work, sizeof work, "%s/w", top);
    CHECK(mkdir(work, 0700) == 0);
    int input = input_open(data, size), work_fd = open(work, O_RDONLY | O_DIRECTORY);
    CHECK(mknodat(work_fd, "v", S_IFREG | 0600, 0) == 0);
    (void)cp_receive(&(struct cp_request){.root_fd = AT_FDCWD, .source = "/d", .destination = work}, input,
                     &(struct err){0});
    CHECK(fstatat(work_fd, "v", &st, AT_SYMLINK_NOFOLLOW) == 0);
    CHECK(st.st_mode == (S_IFREG | 0600) && st.st_size == 0 && st.st_nlink == 1);
    CHECK(fstat(work_fd, &st) == 0 && (st.st_mode & 0777) == 0700);
    if (unlinkat(work_fd, "d", 0) != 0) (void)tree_remove(work_fd, "d", NULL);
    CHECK(unlinkat(work_fd, "v", 0) == 0 && rmdir(work) == 0 && rmdir(top) == 0);
    CHECK(close(input) == 0 && close(work_fd) == 0);
    return 0;
}
