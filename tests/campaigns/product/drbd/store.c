/* SPDX-License-Identifier: Apache-2.0 */
/* The database of the DRBD profile and of tight disks. It uses threads, because fork is slow in a guest.
 *
 *   store serve PORT RELEASE  serves the volume at /data, with the line protocol of part.c
 *   store read FILE...        succeeds if every file is readable
 *
 * Requests: "put N" syncs a row, and "rows" lists them. "fill" uses up the volume's free space, and "trim" releases it.
 * "flush" starts threads that call fsync in a loop for a short time. "info" returns the release, an ID of this process,
 * the size of the file system in MiB, and the number of those threads that have not finished.
 *
 * "load MB STAMP" overwrites a table of that size in place, and "table" returns its size and a checksum. "allocate MB"
 * preallocates a temporary file. "sparse MB" sets the size of a file that has no data. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { FLUSH_THREADS = 8, FLUSH_CALLS = 200, MIB = 1 << 20, GROWTH_MB_PER_SECOND = 40 };

static const char *release;
static struct timespec started;
static atomic_int flushing;
static int rows;

static void exit_cleanly(int signal_number) {
    (void)signal_number;
    _exit(0);
}

static void *flush_repeatedly(void *unused) {
    for (int i = 0; i < FLUSH_CALLS && fsync(rows) == 0; i++)
        usleep(2000);
    flushing--;
    return unused;
}

static bool start_flushing(void) {
    for (int i = 0; i < FLUSH_THREADS; i++) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, flush_repeatedly, NULL)) return false;
        flushing++;
        pthread_detach(thread);
    }
    return true;
}

static bool fill(void) {
    int ballast = open("/data/ballast", O_WRONLY | O_CREAT, 0644);
    if (ballast < 0) return false;
    bool is_full = posix_fallocate(ballast, 0, 1024L * MIB) != 0;
    close(ballast);
    return is_full;
}

static bool load_table(off_t size, int stamp) {
    static char block[MIB];
    int table = open("/data/table", O_WRONLY | O_CREAT, 0644);
    if (table < 0) return false;
    const off_t previous_size = lseek(table, 0, SEEK_END);
    off_t offset = 0;
    memset(block, stamp, sizeof block);
    for (; offset < size && pwrite(table, block, sizeof block, offset) == MIB; offset += MIB)
        if (offset >= previous_size) usleep(1000000 / GROWTH_MB_PER_SECOND);
    const bool is_loaded = offset == size && ftruncate(table, size) == 0 && fsync(table) == 0;
    close(table);
    return is_loaded;
}

static bool describe_table(int client) {
    int table = open("/data/table", O_RDONLY | O_CREAT, 0644);
    if (table < 0) return false;
    unsigned megabytes = 0, checksum = 0;
    for (unsigned char stamp; pread(table, &stamp, 1, (off_t)megabytes * MIB) == 1; megabytes++)
        checksum = 31 * checksum + stamp;
    close(table);
    return dprintf(client, "%u %u ", megabytes, checksum) > 0;
}

static bool allocate(off_t size) {
    int file = open("/data", O_WRONLY | O_TMPFILE, 0644);
    if (file < 0) return false;
    const int error = posix_fallocate(file, 0, size);
    close(file);
    if (error) dprintf(STDERR_FILENO, "cannot allocate a file: %s\n", strerror(error));
    errno = error;
    return !error;
}

static bool resize_sparse_file(off_t size) {
    int file = open("/data/sparse", O_WRONLY | O_CREAT, 0644);
    if (file < 0) return false;
    const bool is_resized = ftruncate(file, size) == 0 && fsync(file) == 0;
    close(file);
    return is_resized;
}

static bool send_rows(int client) {
    char block[4096];
    for (off_t offset = 0;;) {
        ssize_t size = pread(rows, block, sizeof block, offset);
        if (size <= 0 || write(client, block, (size_t)size) != size) return size == 0;
        offset += size;
    }
}

static bool respond(int client, const char *request) {
    /* The leading newline separates this row from a write that a full disk has cut short. */
    if (!strncmp(request, "put ", 4)) return dprintf(rows, "\n%s", request + 4) > 0 && fsync(rows) == 0;
    if (!strcmp(request, "rows\n")) return send_rows(client);
    if (!strcmp(request, "flush\n")) return start_flushing();
    if (!strcmp(request, "fill\n")) return fill();
    if (!strcmp(request, "trim\n")) return unlink("/data/ballast") == 0 || access("/data/ballast", F_OK) != 0;
    if (!strcmp(request, "table\n")) return describe_table(client);
    char *rest = NULL;
    const off_t bytes = (off_t)strtoul(request + strcspn(request, " "), &rest, 10) * MIB;
    if (!strncmp(request, "load ", 5)) return load_table(bytes, (int)strtoul(rest, NULL, 10));
    if (!strncmp(request, "allocate ", 9)) return allocate(bytes);
    if (!strncmp(request, "sparse ", 7)) return resize_sparse_file(bytes);
    struct statvfs usage;
    if (fstatvfs(rows, &usage)) return false;
    unsigned long size = usage.f_blocks * usage.f_frsize / MIB;
    return dprintf(client, "%s %ld.%ld %lu %d ", release, started.tv_sec, started.tv_nsec, size, flushing) > 0;
}

static int serve(uint16_t port) {
    rows = open("/data/rows", O_RDWR | O_CREAT | O_APPEND, 0644);
    if (rows < 0 || syncfs(rows)) return 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (listener < 0 || setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int))) return 1;
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (;;) {
        char request[64] = "";
        int client = accept(listener, NULL, NULL);
        if (client < 0) continue;
        setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = 2}, sizeof(struct timeval));
        if (read(client, request, sizeof request - 1) > 0)
            dprintf(client, "%s", respond(client, request) ? "ok" : strerror(errno));
        close(client);
    }
}

int main(int argc, char **argv) {
    signal(SIGTERM, exit_cleanly);
    signal(SIGPIPE, SIG_IGN);
    clock_gettime(CLOCK_REALTIME, &started);
    if (argc == 4 && !strcmp(argv[1], "serve")) {
        release = argv[3];
        return serve((uint16_t)strtoul(argv[2], NULL, 10));
    }
    for (int i = 2; i < argc; i++)
        if (access(argv[i], R_OK)) return 1;
    return 0;
}
