/* SPDX-License-Identifier: Apache-2.0
 * Volumes on shared storage: what a file means, what a grant covers, and where the copies go. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/compose/stack.h"
#include "services/spec/storage_grants.h"

#define NFS       "{driver_opts: {type: nfs, device: ':/x', o: addr=binder}}"
#define WEB(more) "services:\n web: {image: i, " more "}\nvolumes: {files: " NFS ", own: }"
#define WITH(v)   "services: {web: {image: i, volumes: ['files:/f']}}\nvolumes: {files: " v "}"
#define SPEC(more)                                                                                                     \
    "{'command':'v1','stack':'s','stack_service':'web','volumes':['files:/f']," more                                   \
    "'storage':[{'name':'files','type':'nfs','device':'a:/x'}]}"

static struct stack stack;
static struct rig rig;

/* ---- files ---- */

static const char *variable(void *arg, const char *name) {
    (void)arg, (void)name;
    return NULL;
}

static int file(void *arg, const char *path, struct buf *ret, struct err *err) {
    return strcmp(path, "/s/compose.yaml") ? err_set(err, ERR_NOT_FOUND, "missing") : buf_append_str(ret, arg);
}

static int yaml_read(const char *yaml) {
    const struct stack_request request = {STACK_MODE_STACK, .directory = "/s"};
    stack_done(&stack);
    return stack_read(&request, &(struct stack_host){(void *)(uintptr_t)yaml, variable, file, NULL, NULL}, &stack);
}

static const Conclave__Services__Spec *spec_of(const char *yaml) {
    if (yaml_read(yaml)) fail_msg("%s", stack.mistakes.first->text);
    return stack.file.services[0].spec;
}

static void assert_has(const char *text, const char *part) {
    if (!strstr(text, part)) fail_msg("'%s' is not in: %s", part, text);
}

static void assert_mistake(const char *yaml, const char *part) {
    assert_int_equal(yaml_read(yaml), ERR_PARSE);
    assert_has(stack.mistakes.first->text, part);
}

static void it_ties_no_service_to_a_machine(void **unused) {
    (void)unused;
    struct policy policy;
    const Conclave__Services__Spec *spec =
        spec_of("services:\n web: {image: i, volumes: ['files:/f', 'files:/g'], network_mode: 'service:vpn'}\n"
                " db: {image: i, volumes: ['files:/f', 'own:/o']}\n vpn: {image: i}\nvolumes: {files: " NFS ", own: }");
    assert_true(spec->n_storage == 1 && spec->n_volumes == 2 && spec->n_beside == 0);
    assert_string_equal(spec->storage[0]->name, "s_files");
    assert_string_equal(spec->storage[0]->options, "addr=binder");
    assert_true(!strcmp(stack.volumes->name, "s_own") && !stack.volumes->next);
    assert_int_equal(spec_read(spec, &policy, NULL), 0);
    assert_true(policy.mount_count == 0 && !policy.writes);
    policy_done(&policy);
    assert_int_equal(spec_of(WITH("{driver_opts: {type: nfs, device: /mnt, o: 'rw,bind'}}"))->n_storage, 0);
}

static void only_a_single_writer_is_exclusive_by_itself(void **unused) {
    (void)unused;
    assert_true(spec_of(WEB("volumes: ['files:/f']"))->exclusive);
    assert_true(spec_of(WEB("volumes: ['files:/f'], scale: 1, x-exclusive-lease: 5s"))->exclusive);
    assert_true(spec_of(WEB("volumes: ['files:/f'], deploy: {mode: replicated-job}"))->exclusive);
    assert_false(spec_of(WEB("volumes: ['files:/f'], x-exclusive: false"))->exclusive);
    assert_false(spec_of(WEB("volumes: ['files:/f:ro', 'own:/o']"))->has_exclusive);
    assert_false(spec_of(WEB("volumes: ['files:/f'], scale: 2"))->has_exclusive);
    assert_false(spec_of(WEB("volumes: ['files:/f'], deploy: {mode: global}"))->has_exclusive);
}

static void mistakes_of_a_file_are_named(void **unused) {
    (void)unused;
    assert_mistake(WITH("{driver_opts: {type: nfs}}"), "device must be a mount source");
    assert_mistake(WITH("{driver_opts: {device: 'a:/x'}}"), "type must be a single file system type");
    assert_mistake(WITH("{driver_opts: {type: 'nfs,ext4', device: 'a:/x'}}"), "type must be a single file system type");
    assert_mistake(WITH("{driver_opts: {type: nfs, device: '--all'}}"), "device must be a mount source");
    assert_mistake(WITH("{driver_opts: {type: nfs, device: 'a:/x', vers: 4}}"), "add vers to the mount options");
    assert_mistake(WITH("{driver_opts: {type: none, device: 'a:/x', o: bind}}"), "device must be a path");
    assert_mistake(WITH("{x-keep: false, driver_opts: {type: nfs, device: 'a:/x'}}"), "remove x-keep");
    assert_mistake(WITH("{x-per-copy: true, driver_opts: {type: nfs, device: 'a:/x'}}"), "remove x-per-copy");
    assert_mistake(WITH("{x-replicated: true, x-size: 1G, driver_opts: {type: nfs, device: 'a:/x'}}"), "x-replicated");
}

/* ---- grants ---- */

static bool is_granted(const void *list, const char *grant) {
    return storage_grants_have(list, grant);
}

static void a_grant_covers_its_servers_with_harmless_options(void **unused) {
    (void)unused;
    static const char *const rows[][4] = {
        /* type, device, options, and a part of the refusal */
        {"nfs", ":/x", "addr=a,vers=4.2,soft,sec=sys"},
        {"nfs4", "A:/x", NULL},
        {"nfs", "[fd00::1]:/x", "addr=fd00::1"},
        {"ceph", "m:6789,n:/", "name=app,secret=AQ=="},
        {"ceph", "app@.fs=/x", "mon_addr=m/n:3300,secret=AQ=="},
        {"cifs", "//c/share", "username=u,password=p"},
        {"nfs", "b:/x", "addr=a", "nfs:b"},
        {"nfs", "a:/x", "addr=a,addr=b", "nfs:b"},
        {"nfs", "a:/x", "mounthost=b", "nfs:b"},
        {"nfs", "a.b:/x", NULL, "nfs:a.b"},
        {"nfs", "c:/x", NULL, "nfs:c"},
        {"ceph", "m,b:/", "secret=AQ==", "ceph:b"},
        {"ceph", "app@.fs=/x", "mon_addr=m/b,secret=AQ==", "ceph:b"},
        {"cifs", "//c/share", "ip=b", "cifs:b"},
        {"nfs", ":/x", NULL, "device must be"},
        {"nfs", "/etc", "addr=a", "device must be"},
        {"nfs", "a,b:/x", NULL, "device must be"},
        {"ceph", ":/", "secret=AQ==", "device must be"},
        {"cifs", "//c/share,ip=b", NULL, "device must be"},
        {"ceph", "m:/", "name=admin", "the host's key"},
        {"ceph", "m:/", "secretfile=/etc/key", "'secretfile='"},
        {"cifs", "//c/share", "credentials=/etc/key", "'credentials='"},
        {"cifs", "//c/share", "password=p,,addr=c", "double comma"},
        {"nfs", "a:/x", "vers=\"4,ro\"", "a quote"},
        {"nfs", "a:/x", "sec=krb5", "'sec='"},
        {"nfs", "a:/x", "ro,bind", "'bind'"},
        {"nfs", "a:/x", "dev", "'dev'"},
        {"nfs", "a:/x", "X-mount.mkdir", "'X-mount.mkdir'"},
        {"ext4", "/dev/sda", NULL, "the mount type ext4 requires the 'host' permission"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const Conclave__Services__Storage storage = {
            .type = (char *)rows[i][0], .device = (char *)rows[i][1], .options = (char *)rows[i][2]};
        struct err err = {0};
        int rc = storage_grants_cover(&storage, "shop", is_granted, "nfs:a,nfs:fd00::1,ceph:m,ceph:n,cifs:c", &err);
        if (rc != (rows[i][3] ? ERR_FORBIDDEN : 0)) fail_msg("row %zu: %s", i, err.text);
        if (rc) assert_has(err.text, rows[i][3]);
    }
}

/* ---- the state ---- */

static enum outcome_code grant(const char *mounts) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)"shop";
    terms.mounts = (char *)mounts;
    return RIG_DO(&rig, role_set, .n_roles = 1, .roles = &list);
}

static void a_role_is_kept_for_its_grants_alone(void **unused) {
    (void)unused;
    rig_open(&rig, 1, (struct make_amount){.cpus = 4, .mem = 4000});
    for (const char *const *list = (const char *[]){"nfs", "nfs:", "nfs:a,", "nfs:a b", "xfs:a", NULL}; *list; list++)
        assert_int_equal(grant(*list), OUTCOME_REFUSED);
    assert_int_equal(grant("nfs:a"), OUTCOME_OK);
    assert_int_equal(grant("nfs:a"), OUTCOME_NO_CHANGE);
    assert_int_equal(grant(NULL), OUTCOME_NO_CHANGE);
    assert_string_equal(role_nearest(rig.w.state, "shop/web")->mounts, "nfs:a");
    assert_int_equal(grant(""), OUTCOME_OK);
    assert_null(role_nearest(rig.w.state, "shop/web"));
    rig_close(&rig);
}

static void its_copies_go_to_every_agent_that_can_mount(void **unused) {
    (void)unused;
    rig_open(&rig, 3, (struct make_amount){.cpus = 4, .mem = 4000});
    for (uint32_t agent = 1; agent <= 3; agent++)
        (void)RIG_DO(&rig, agent_inventory, .agent = agent, .registered = state_agent(rig.w.state, agent)->registered,
                     .capabilities = agent == 2 ? CAPABILITY_HOLDS_LEASES : CAPABILITY_MOUNTS_STORAGE);
    assert_int_equal(rig_put(&rig, "web", 3, SPEC("'caches':['files'],")), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, "web", 3, SPEC("'max_per_machine':1,")), OUTCOME_OK);
    rig_run(&rig, 8000);
    assert_int_equal(state_service_by_name(rig.w.state, "web")->counts.serving, 2);
    assert_int_equal(state_volume_count(rig.w.state), 0);
    rig_close(&rig);
}

static int tear_down(void **unused) {
    (void)unused;
    stack_done(&stack);
    return 0;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_ties_no_service_to_a_machine),
        cmocka_unit_test(only_a_single_writer_is_exclusive_by_itself),
        cmocka_unit_test(mistakes_of_a_file_are_named),
        cmocka_unit_test(a_grant_covers_its_servers_with_harmless_options),
        cmocka_unit_test(a_role_is_kept_for_its_grants_alone),
        cmocka_unit_test(its_copies_go_to_every_agent_that_can_mount),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
