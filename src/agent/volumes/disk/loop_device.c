/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/loop_device.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define LOOP_TRIES 20 /* Another process may take the free device first. */

/* Both replicas need the same sector size, so a disk with larger sectors goes without direct I/O. */
int loop_device_attach(int file_fd, char ret_path[LOOP_PATH_BYTES], struct err *err) {
    struct loop_config config = {.fd = (uint32_t)file_fd, .block_size = 512, .info.lo_flags = LO_FLAGS_AUTOCLEAR};
    int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    for (int tries = 0; control >= 0 && tries < LOOP_TRIES; tries++) {
        int number = ioctl(control, LOOP_CTL_GET_FREE);
        if (number < 0) break;
        (void)snprintf(ret_path, LOOP_PATH_BYTES, "/dev/loop%d", number);
        int fd = open(ret_path, O_RDWR | O_CLOEXEC);
        if (fd >= 0 && ioctl(fd, LOOP_CONFIGURE, &config) == 0) {
            (void)ioctl(fd, LOOP_SET_DIRECT_IO, 1UL);
            (void)close(control);
            return fd;
        }
        if (fd >= 0) (void)close(fd);
        if (errno != EBUSY && errno != ENXIO) break;
    }
    int rc = err_sys(err, errno, "setting up a loop device");
    if (control >= 0) (void)close(control);
    return rc;
}
