/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/seccomp.h"

#include <errno.h>
#include <linux/capability.h>
#include <sched.h>
#include <string.h>

#include "agent/prepare/job.h"

#define NEVER 63 /* no capability has this number */

/* These calls reach parts of the kernel that namespaces do not separate, or that have often had holes. */
static const struct {
    unsigned unless; /* the capability that permits them */
    int error;       /* ENOSYS makes libraries fall back to older calls */
    const char *names;
} denied[] = {
    {NEVER, EPERM,
     "add_key keyctl request_key kexec_load kexec_file_load swapon swapoff uselib ustat sysfs userfaultfd"},
    {NEVER, ENOSYS, "io_uring_setup io_uring_enter io_uring_register"},
    {CAP_SYS_ADMIN, EPERM,
     "mount umount2 pivot_root fsopen fsconfig fsmount fspick move_mount open_tree mount_setattr setns unshare bpf "
     "perf_event_open fanotify_init quotactl"},
    {CAP_SYS_ADMIN, ENOSYS, "clone3"}, /* a filter cannot read its flags */
    {CAP_SYS_MODULE, EPERM, "init_module finit_module delete_module"},
    {CAP_DAC_READ_SEARCH, EPERM, "open_by_handle_at"},
    {CAP_SYSLOG, EPERM, "syslog"},
};

static json_t *rule_make(const char *names, int error) {
    json_t *list = json_array();
    for (char *rest = text_of("%s", names); rest;)
        (void)json_array_append_new(list, json_string(strsep(&rest, " ")));
    return json_pack("{so ss si}", "names", list, "action", "SCMP_ACT_ERRNO", "errnoRet", error);
}

json_t *seccomp_profile(uint64_t capabilities) {
    json_t *rules = json_array(), *architectures = NULL;
    for (size_t i = 0; i < sizeof denied / sizeof *denied; i++)
        if (!(capabilities >> denied[i].unless & 1))
            (void)json_array_append_new(rules, rule_make(denied[i].names, denied[i].error));
    if (!(capabilities >> CAP_SYS_ADMIN & 1)) { /* A user namespace would give every capability back. */
        json_t *rule = rule_make("clone", EPERM);
        (void)json_object_set_new(rule, "args",
                                  json_pack("[{si si si ss}]", "index", 0, "value", CLONE_NEWUSER, "valueTwo",
                                            CLONE_NEWUSER, "op", "SCMP_CMP_MASKED_EQ"));
        (void)json_array_append_new(rules, rule);
    }
#ifdef __x86_64__
    architectures = json_pack("[ss]", "SCMP_ARCH_X86_64", "SCMP_ARCH_X86");
#elif defined(__aarch64__)
    architectures = json_pack("[ss]", "SCMP_ARCH_AARCH64", "SCMP_ARCH_ARM");
#endif
    return json_pack("{ss so so*}", "defaultAction", "SCMP_ACT_ALLOW", "syscalls", rules, "architectures",
                     architectures);
}
