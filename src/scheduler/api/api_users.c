/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/users, whoami and audit. A client makes a new secret itself and sends only its hash. */
#include <string.h>

#include "base/err_cause.h"
#include "base/released_text.h"
#include "conclave/admin.pb-c.h"
#include "scheduler/api/handlers.h"
#include "scheduler/state/principals.h"

static Conclave__Admin__Principal principal_row(const struct principal *p) {
    Conclave__Admin__Principal row = CONCLAVE__ADMIN__PRINCIPAL__INIT;
    row.name = p->name;
    row.kind = p->kind;
    row.rights = p->rights;
    row.has_created_wall_ms = 1;
    row.created_wall_ms = p->created_wall_ms;
    row.has_expires_wall_ms = p->expires_wall_ms != 0;
    row.expires_wall_ms = p->expires_wall_ms;
    row.has_old_expires_wall_ms = p->old_expires_wall_ms != 0;
    row.old_expires_wall_ms = p->old_expires_wall_ms;
    return row;
}

void serve_get_current_user(struct call *call) {
    const struct principal *p = state_principal(call->lead->state, call->principal);
    Conclave__Admin__Principal row = CONCLAVE__ADMIN__PRINCIPAL__INIT;
    if (p && !caller_is_job(call->caller)) row = principal_row(p);
    row.name = (char *)call->principal;
    row.rights = (char *)call->caller->rights;
    if (caller_is_job(call->caller)) {
        row.kind = (char *)"job";
        row.rights = (char *)job_identity_name(call->caller->job.identity);
    }
    reply_message(call->x, &row.base);
}

void serve_list_users(struct call *call) {
    const struct state *state = call->lead->state;
    Conclave__Admin__Principals out = CONCLAVE__ADMIN__PRINCIPALS__INIT;
    Conclave__Admin__Principal *list[STATE_PRINCIPALS_MAX],
        *row = arena_alloc(call->arena, STATE_PRINCIPALS_MAX * sizeof *row);
    if (!row) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    for (const struct principal *p = NULL;
         out.n_principals < STATE_PRINCIPALS_MAX && (p = state_principal_after(state, p));) {
        *row = principal_row(p);
        list[out.n_principals++] = row++;
    }
    out.principals = list;
    out.incarnation = state_incarnation(state);
    out.unconfirmed = state_principals_unconfirmed(state);
    out.tenant_left_wall_ms = state_tenant_left_wall_ms(state);
    out.has_tenant_left_wall_ms = true;
    reply_message(call->x, &out.base);
}

void serve_user_command(struct call *call) {
    if (!call->parts->tls)
        call_reply_cause(call, 409, ERR_CAUSE_TLS_NOT_CONFIGURED,
                         RELEASED_TLS_NOT_CONFIGURED ": start masters and agents with --tls-ca, --tls-cert and "
                                                     "--tls-key, or create the cluster with conclave init");
    else
        serve_command(call);
}

void serve_get_audit_log(struct call *call) {
    Conclave__Admin__Audit out = CONCLAVE__ADMIN__AUDIT__INIT;
    Conclave__Admin__AuditEntry *list[STATE_AUDITS_MAX],
        *row = arena_alloc(call->arena, STATE_AUDITS_MAX * sizeof *row);
    if (!row) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    for (const struct audit *a = NULL;
         out.n_entries < STATE_AUDITS_MAX && (a = state_audit_after(call->lead->state, a));) {
        conclave__admin__audit_entry__init(row);
        row->position = a->position;
        row->wall_ms = a->wall_ms;
        row->principal = a->principal;
        row->action = a->action;
        row->detail = a->detail;
        list[out.n_entries++] = row++;
    }
    out.entries = list;
    reply_message(call->x, &out.base);
}
