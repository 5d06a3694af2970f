/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/wireguard/tun.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#include "agent/common/mount_calls.h"
#include "agent/network/kernel/interfaces.h"
#include "base/text_file.h"

#define SETTINGS "class/net/" INTERFACE_TUNNEL "/"
#define HOLD_NS  "200000" /* A full segment waits so long for the next. Short ones and those with PSH do not wait. */

/* /sys may show the devices of another network namespace. */
static int sysfs_open(void) {
    int fs = sys_fsopen("sysfs", FSOPEN_CLOEXEC);
    if (fs < 0) return -1;
    int top = sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL) == 0 ? sys_fsmount(fs, FSMOUNT_CLOEXEC, 0) : -1;
    (void)close(fs);
    return top;
}

/* The version that began to merge also dropped the header before each packet. */
bool tun_is_of_old_program(void) {
    char flags[16] = "";
    int sysfs = sysfs_open();
    if (sysfs < 0) return false;
    (void)text_file_read(sysfs, SETTINGS "tun_flags", flags, sizeof flags);
    (void)close(sysfs);
    return *flags && !(strtoul(flags, NULL, 16) & IFF_NO_PI);
}

int tun_open_merging(void) {
    struct ifreq request = {.ifr_name = INTERFACE_TUNNEL, .ifr_flags = IFF_TUN | IFF_NAPI};
    int fd = open(TUN_DEVICE, O_RDWR | O_CLOEXEC);
    if (fd < 0) return -1;
    if (ioctl(fd, TUNSETIFF, &request) != 0) {
        int sys = errno;
        (void)close(fd);
        return errno = sys, -1;
    }
    int sysfs = sysfs_open();
    if (sysfs < 0) return fd;
    (void)text_file_write_at(sysfs, SETTINGS "gro_flush_timeout", HOLD_NS);
    (void)close(sysfs);
    return fd;
}
