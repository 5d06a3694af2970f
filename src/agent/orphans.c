/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/orphans.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/shim/shim.h"
#include "base/alarm_table/table.h"
#include "base/clock.h"
#include "base/log.h"

#define GRACE_MS 30000

int orphans_find(struct orphans *o, const struct store *store, const char *endpoint, bool *ret_changed,
                 struct err *err) {
    struct strays now;
    int rc = strays_find(store, endpoint, &now, err);
    if (rc) return rc;
    *ret_changed = !resources_equal(&now.used, &o->found.used);
    strays_done(&o->found);
    o->found = now;
    if (!*ret_changed) return 0;
    struct buf text;
    buf_init(&text, 65536);
    (void)resources_print_text(&now.used, &text);
    log_event(now.n ? LOG_WARN : LOG_INFO, "strays",
              "tasks=%zu resources=%.*s pid=%d directory=%s: these tasks are running but missing from the work "
              "directory; their resources are not offered until they exit. Copies with volumes are never stopped: run "
              "kill -9 on this PID, and the agent then logs the next task",
              now.n, (int)text.len, text.len ? (char *)text.data : "", (int)now.pid, now.directory);
    buf_done(&text);
    return 0;
}

void orphans_stop_obsolete(struct orphans *o, const struct master_link *masters) {
    uint64_t now_ms = clock_mono_ms();
    int order = SHIM_FORCE;
    if (!o->stopping_ms) {
        if (!master_link_is_welcome(masters))
            o->connected_ms = 0;
        else if (!o->connected_ms)
            o->connected_ms = now_ms;
        if (!o->found.obsolete_n || !o->connected_ms ||
            now_ms - o->connected_ms < master_link_agent_timeout_ms(masters))
            return;
        log_event(LOG_WARN, "strays_stopped", "copies=%zu", o->found.obsolete_n);
        o->stopping_ms = now_ms;
        order = SHIM_TERMINATE;
    } else if (now_ms - o->stopping_ms < GRACE_MS) {
        return;
    }
    for (size_t i = 0; i < o->found.obsolete_n; i++)
        (void)kill(o->found.obsolete[i], order);
    if (order == SHIM_FORCE) o->stopping_ms = 0;
}

bool orphans_alarm_update(const struct orphans *o, struct agent_profile *profile) {
    struct host_alarm now = {0};
    if (o->found.n) {
        now.code = ALARM_AGENT_ORPHANS;
        (void)snprintf(now.text, sizeof now.text, "%zu running task%s missing from its work directory", o->found.n,
                       o->found.n == 1 ? " is" : "s are");
        (void)snprintf(
            now.next, sizeof now.next,
            "restore the work directory and restart the agent, or run kill -9 %d on the host to stop the first task",
            (int)o->found.pid);
    }
    if (!strcmp(now.text, profile->alarms[HOST_ORPHANS].text)) return false;
    profile->alarms[HOST_ORPHANS] = now;
    return true;
}
