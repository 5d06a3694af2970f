/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/gpu_files.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#define LIBRARY_NAMES "lib@(cuda|cudadebugger|nvcuvid|nvoptix|nvidia-*).so*"

/* Hosts differ in which of the driver's files they have. */
static void optional_bind(const struct gpu_files *to, const char *source, const char *directory, bool device) {
    char *real = realpath(source, NULL);
    if (real) to->bind(to->ctx, real, text_of("%s/%s", directory, basename(source)), device);
    free(real);
}

static void devices_list(const Conclave__Prepare__Order *o, const struct gpu_files *to) {
    static const char *const controls[] = {"nvidiactl", "nvidia-uvm", "nvidia-uvm-tools"};
    for (size_t i = 0; i < o->n_gpu_minors; i++) {
        const char *device = text_of("/dev/nvidia%u", o->gpu_minors[i]);
        to->bind(to->ctx, text_of("%s%s", o->gpu_root, device), device, true);
    }
    for (size_t i = 0; i < sizeof controls / sizeof *controls; i++)
        optional_bind(to, text_of("%s/dev/%s", o->gpu_root, controls[i]), "/dev", true);
}

/* Returns false if the driver is not in this directory. */
static bool libraries_list(const char *directory, const struct gpu_files *to) {
    DIR *dir = access(text_of("%s/libcuda.so.1", directory), F_OK) == 0 ? opendir(directory) : NULL;
    if (!dir) return false;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (fnmatch(LIBRARY_NAMES, e->d_name, FNM_EXTMATCH) == 0)
            optional_bind(to, text_of("%s/%s", directory, e->d_name), GPU_LIBRARIES, false);
    (void)closedir(dir);
    return true;
}

void gpu_files_list(const struct job *job, const struct gpu_files *to) {
    const char *root = job->order->gpu_root;
    struct utsname host = {0};
    if (!root) return;
    if (!job->request.privileged) devices_list(job->order, to); /* A privileged one has the host's /dev. */
    (void)uname(&host);
    const char *const places[] = {text_of("lib/%s-linux-gnu", host.machine), "lib64", "lib"};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++)
        if (libraries_list(text_of("%s/usr/%s", root, places[i]), to)) break;
    optional_bind(to, text_of("%s/usr/bin/nvidia-smi", root), GPU_PROGRAMS, false);
}
