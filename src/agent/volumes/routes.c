/* SPDX-License-Identifier: Apache-2.0
 * The agent's HTTP routes for the files of volumes. */
#include <string.h>

#include "agent/volumes/points.h"
#include "agent/volumes/volumes_private.h"
#include "base/hex.h"
#include "base/number.h"

/* Returns false if the request is not for a restore point. An invalid ID gives 0, which no point has. */
static bool point_query(const struct http_request *request, uint64_t *ret_id) {
    char name[16];
    int rc = http_query_get(request->query, "point", name, sizeof name);
    if (rc || !point_name_parse(name, ret_id)) *ret_id = 0;
    return rc != ERR_NOT_FOUND;
}

/* ---- for the agent that fetches ---- */

static void point_serve(struct volumes *v, struct http_exchange *x, uint64_t id, const uint8_t token[16]) {
    struct stored_point *point = points_find(v, id);
    if (point)
        sender_start_point(v, point, x, token);
    else
        http_reply_format(x, 410, "%.40s no longer stores the restore point", v->options.hostname);
}

/* 410 tells the target that trying again would not help. */
void volumes_stream_handle(struct volumes *v, const struct http_request *request) {
    const char *text = http_request_header(request, VOLUME_TOKEN_HEADER), *host = v->options.hostname;
    struct http_exchange *x = request->exchange;
    struct err err = {0};
    uint8_t token[16];
    uint64_t id;
    bool valid =
        text && hex16_parse(text, token) && (!v->options.tls || request->secure) && strcmp(request->method, "GET") == 0;
    if (valid && point_query(request, &id) && order_grants_point(v, token, id)) {
        point_serve(v, x, id, token);
        return;
    }
    const struct order *order = valid ? order_of_token(v, token) : NULL;
    if (!order) {
        http_reply_text(x, 403, "No volume transfer found for this token on the source agent");
        return;
    }
    struct volume *volume = order->volume;
    const struct volume_precondition expected = order_precondition(order);
    enum volume_verdict verdict = VOLUME_IS_MISSING;
    if (volume_refresh(volume, &err) != 0 || volume_adopt(volume, &expected, &verdict, &err) != 0)
        http_reply_format(x, 410, "%.40s cannot read the volume: %s", host, err.text);
    else if (verdict != VOLUME_USE && verdict != VOLUME_MARK)
        http_reply_format(x, 410, "the volume directory on %.40s %s", host,
                          volume_verdict_text(verdict == VOLUME_MAKE ? VOLUME_IS_MISSING : verdict));
    else if (volume_in_use(volume))
        http_reply_text(x, 409, "A task on the source machine is still using the volume");
    else
        sender_start(v, volume, x, false, token);
}

/* ---- save and load ---- */

static bool is_set(const struct http_request *request, const char *name) {
    char value[8];
    return http_query_get(request->query, name, value, sizeof value) == 0 && strcmp(value, "true") == 0;
}

static void save(struct volumes *v, struct volume *volume, const struct http_request *request) {
    const char *host = v->options.hostname;
    struct http_exchange *x = request->exchange;
    struct err err = {0};
    struct replica_standing side = {0};
    char why[WORKLOAD_TEXT_MAX];
    bool live = is_set(request, "live");
    if (volume_side(volume, &side)) side_refusal(volume, &side, why, sizeof why);
    if (volume_refresh(volume, &err) != 0)
        http_reply_format(x, 500, "%s cannot read the volume: %s", host, err.text);
    else if (!side.serves && volume_is_superseded(volume))
        http_reply_text(x, 409, why);
    else if (!side.serves && !volume_has_directory(&volume->state))
        http_reply_format(x, 404, "%s does not store the volume %s: see `conclave volume show`", host, volume->name);
    else if (!live && (volume->writers || (!volume->users && volume_in_use(volume))))
        http_reply_format(
            x, 409,
            "A task is writing to the volume %.40s on %.40s. Pass --snapshot, or run `conclave stop "
            "NAME` first, or pass --live to save anyway; a database may be unable to open files saved while in use",
            volume->name, host);
    else
        sender_start(v, volume, x, live, NULL);
}

/* The master has checked the permission for the volume, so the point must be one of that volume. */
static void point_save(const struct volume *volume, uint64_t id, struct http_exchange *x) {
    struct stored_point *point = points_find(volume->owner, id);
    if (point && strcmp(point->metadata->role, volume->role) == 0 && strcmp(point->metadata->volume, volume->name) == 0)
        sender_start_point(volume->owner, point, x, NULL);
    else
        http_reply_format(x, 404, "%s does not store this restore point of %s: see `conclave volume history`",
                          volume->owner->options.hostname, volume->name);
}

static bool piece_read(const struct http_request *request, struct load_piece *ret) {
    char offset[24] = "0";
    uint8_t bytes[16];
    *ret = (struct load_piece){.last = is_set(request, "last"), .privileges = is_set(request, "privileges")};
    int hash = http_query_get(request->query, "hash", ret->hash, sizeof ret->hash);
    int at = http_query_get(request->query, "offset", offset, sizeof offset);
    return http_query_get(request->query, "load", ret->id, sizeof ret->id) == 0 && *ret->id &&
           (hash == ERR_NOT_FOUND || (hash == 0 && hex16_parse(ret->hash, bytes))) &&
           (at == ERR_NOT_FOUND || (at == 0 && number_parse(offset, strlen(offset), UINT64_MAX, &ret->offset)));
}

void volumes_archive_handle(struct volumes *v, const struct http_request *request) {
    char role[ID_BYTES_MAX + 1], name[VOLUME_NAME_BYTES];
    struct http_exchange *x = request->exchange;
    struct load_piece piece;
    uint64_t id;
    if (http_query_get(request->query, "role", role, sizeof role) != 0 || !role_valid(role) ||
        http_query_get(request->query, "name", name, sizeof name) != 0 || !volume_name_valid(name)) {
        http_reply_text(x, 400,
                        "Expecting a role, and a volume name of at most 200 characters (letters, digits and ._-)");
        return;
    }
    struct volume *volume = volume_get(v, role, name);
    if (!volume || volume_refresh(volume, NULL) == ERR_NOMEM) {
        http_reply_text(x, 503, "The agent is out of memory");
    } else if (strcmp(request->method, "GET") == 0 && point_query(request, &id)) {
        point_save(volume, id, x);
    } else if (strcmp(request->method, "GET") == 0) {
        save(v, volume, request);
    } else if (strcmp(request->method, "POST") == 0 && is_set(request, "compare")) {
        shipped_answer(volume, request);
    } else if (!piece_read(request, &piece)) {
        http_reply_text(x, 400,
                        "Expecting 'load' (an ID of at most 64 bytes), 'offset' (a number) and 'hash' (32 hex digits)");
    } else if (strcmp(request->method, "POST") == 0) {
        load_take(v, volume, &piece, request);
    } else if (strcmp(request->method, "DELETE") == 0) {
        load_cancel(volume, piece.id);
        http_reply_text(x, 204, NULL);
    } else {
        http_reply_text(x, 405, "Expecting GET, POST or DELETE");
    }
}
