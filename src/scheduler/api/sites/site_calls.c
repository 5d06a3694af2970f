/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/sites/site_calls.h"

#include <ctype.h>
#include <string.h>

#include "scheduler/api/handlers.h"

bool call_site_name(const struct call *call, char ret[CERTIFICATE_NAME_MAX + 1]) {
    const char *name = call->args->name;
    size_t len = strlen(name);
    if (len && name[len - 1] == '.') len--;
    if (len > CERTIFICATE_NAME_MAX) len = 0;
    for (size_t i = 0; i < len; i++)
        ret[i] = (char)tolower((unsigned char)name[i]);
    ret[len] = '\0';
    if (certificate_name_valid(ret)) return true;
    call_reply_text(call, 400, "Invalid site name: expected a host name such as shop.example.com or *.example.com");
    return false;
}

const struct site_context *call_sites(const struct call *call) {
    sites_refresh(call->parts->sites);
    const struct site_context *context = sites_context(call->parts->sites);
    if (!context && call->lead->current)
        reply_unavailable(call->x, "The leader is still reading the routes: try again");
    if (!context && !call->lead->current) reply_no_leader(call->x);
    return context;
}
