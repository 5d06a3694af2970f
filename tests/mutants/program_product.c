/* SPDX-License-Identifier: Apache-2.0
 * The bugs of conclave_mutant (program.c) that the product campaign must find, one for each of its rules.
 * tests/campaigns/product/mutants.py runs them. */
#include <string.h>
#include <unistd.h>

#include "agent/network/kernel/interfaces.h"
#include "agent/volumes/disk/place.h"
#include "net/http.h"
#include "program.h"
#include "scheduler/api/deployments/run.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "wire/health/services.h"
#include "wire/rights.h"

WRAPPED(volume_install);
int __wrap_volume_install(const struct volume_place *p, struct volume_mark *mark, struct err *err) {
    int rc = __real_volume_install(p, mark, err);
    int fd = rc == 0 && mutant("move-loses-file") ? volume_directory_open(p) : -1;
    if (fd < 0) return rc;
    (void)unlinkat(fd, "rows", 0);
    (void)close(fd);
    return rc;
}

WRAPPED(apply_service_restart);
enum outcome_code __wrap_apply_service_restart(struct apply *a, const Conclave__Log__ServiceRestart *c) {
    return mutant("restart-ignored") ? OUTCOME_OK : __real_apply_service_restart(a, c);
}

WRAPPED(deployment_put_check);
enum outcome_code __wrap_deployment_put_check(struct apply *a, const Conclave__Log__ServicePut *c, struct bytes spec) {
    return mutant("tickets-ignored") ? OUTCOME_OK : __real_deployment_put_check(a, c, spec);
}

WRAPPED(run_wait);
uint64_t __wrap_run_wait(struct run *r, uint64_t progress) {
    uint64_t waited_ms = __real_run_wait(r, progress);
    return mutant("uploads-stay") && r->phase == DEPLOY_STAGING ? 0 : waited_ms;
}

WRAPPED(service_health_of);
struct service_health __wrap_service_health_of(const struct service_facts *facts) {
    return mutant("problems-hidden") ? (struct service_health){0} : __real_service_health_of(facts);
}

WRAPPED(http_reply_text);
void __wrap_http_reply_text(struct http_exchange *x, int status, const char *text) {
    if ((status == 403 || status == 409) && mutant("advice-outdated")) text = "Rejected: run conclave up --override";
    __real_http_reply_text(x, status, text);
}

WRAPPED(caller_runs);
bool __wrap_caller_runs(const struct caller *caller, const char *role, const char *user) {
    return mutant("roles-unchecked") || __real_caller_runs(caller, role, user);
}

WRAPPED(interface_remove);
int __wrap_interface_remove(int fd, const char *name) {
    return mutant("tunnel-stays") && !strcmp(name, INTERFACE_TUNNEL) ? 0 : __real_interface_remove(fd, name);
}
