/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/kernel_counters.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text_file.h"

#define RECEIVED_COLUMNS 8 /* in /proc/net/dev, before the bytes that were sent */

static uint64_t number_after(const char *text, const char *key) {
    const char *at = strstr(text, key);
    return at ? strtoull(at + strlen(key), NULL, 10) : 0;
}

/* Returns for how long some process has waited for the resource, or 0 if the kernel does not track that. */
static uint64_t pressure_ms(const char *path) {
    char text[256];
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    return number_after(text, "total=") / 1000;
}

static bool is_not_loopback(const char *interface) {
    return strcmp(interface, "lo") != 0;
}

/* Bridges, bonds and tunnels would count the same packets again. In a container, eth0 is not a device. */
static bool is_uplink(const char *interface) {
    char path[64];
    (void)snprintf(path, sizeof path, "/sys/class/net/%.16s/device", interface);
    return strcmp(interface, "eth0") == 0 || access(path, F_OK) == 0;
}

static void traffic_read(const char *path, bool (*counts)(const char *interface), struct reading *ret) {
    char line[512];
    FILE *file = fopen(path, "re");
    if (!file) return;
    while (fgets(line, sizeof line, file)) {
        char *at = strchr(line, ':');
        if (!at) continue;
        *at++ = '\0';
        if (!counts(line + strspn(line, " "))) continue;
        ret->counters[USAGE_NETWORK_RECEIVED] += strtoull(at, &at, 10) >> 10;
        for (int i = 1; i < RECEIVED_COLUMNS; i++)
            (void)strtoull(at, &at, 10);
        ret->counters[USAGE_NETWORK_SENT] += strtoull(at, NULL, 10) >> 10;
    }
    (void)fclose(file);
}

void namespace_traffic_read(pid_t pid, struct reading *ret) {
    char path[32];
    (void)snprintf(path, sizeof path, "/proc/%d/net/dev", (int)pid);
    traffic_read(path, is_not_loopback, ret);
}

void machine_read(struct host_meter *meter, const struct disk_room *disk, struct reading *ret) {
    char vmstat[4096];
    struct host_use use = {0};
    *ret = (struct reading){0};
    (void)host_use_measure(meter, &use);
    ret->gauges[USAGE_CPU] = use.cpu_milli;
    ret->gauges[USAGE_CPU_TOTAL] = use.processors * 1000;
    ret->gauges[USAGE_MEMORY] = use.mem_used_mb << 10;
    ret->gauges[USAGE_MEMORY_TOTAL] = use.mem_mb << 10;
    ret->gauges[USAGE_DISK_TOTAL] = disk->total_bytes >> 20;
    ret->gauges[USAGE_DISK_USED] = disk->total_bytes > disk->bytes ? (disk->total_bytes - disk->bytes) >> 20 : 0;
    ret->gauges[USAGE_MEASURED] = 1000;
    (void)text_file_read(AT_FDCWD, "/proc/vmstat", vmstat, sizeof vmstat);
    ret->counters[USAGE_DISK_READ] = number_after(vmstat, "\npgpgin ");
    ret->counters[USAGE_DISK_WRITTEN] = number_after(vmstat, "\npgpgout ");
    ret->counters[USAGE_CPU_PRESSURE] = pressure_ms("/proc/pressure/cpu");
    ret->counters[USAGE_IO_PRESSURE] = pressure_ms("/proc/pressure/io");
    traffic_read("/proc/thread-self/net/dev", is_uplink, ret); /* The main thread enters the namespaces of tasks. */
}
