/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/embedded.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

int embedded_open(const char *name, const char *begin, const char *end) {
    int memory = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (memory < 0) return -1;
    while (begin < end) {
        ssize_t n = write(memory, begin, (size_t)(end - begin));
        if (n <= 0) {
            (void)close(memory);
            return -1;
        }
        begin += n;
    }
    (void)fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE | F_SEAL_SEAL);
    return memory;
}
