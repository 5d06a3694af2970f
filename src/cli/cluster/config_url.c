/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/config_url.h"

#include <stdio.h>
#include <string.h>

#include "cli/client/api.h"
#include "wire/json_write.h"
#include "wire/web_url.h"

/* An empty `url` removes it. */
static int url_send(struct options *o, const char *key, const char *url, struct answer *ret, struct err *err) {
    bool is_webhook = !strcmp(key, "webhook_url");
    if (!*url)
        return api_change(o, is_webhook ? API(delete_webhook_url, ret) : API(delete_heartbeat_url, ret), NULL, err);
    struct buf body;
    buf_init(&body, 3 * WEB_URL_MAX);
    (void)buf_append_str(&body, "{\"text\":");
    (void)json_append_string(&body, url, strlen(url));
    (void)buf_append(&body, "}", sizeof "}");
    struct api_call *call = API_JSON(set_webhook_url, (const char *)body.data, ret);
    int rc = api_change(o, is_webhook ? call : api_variant(API_set_heartbeat_url, call), NULL, err);
    buf_done(&body);
    return rc;
}

int config_url_set(struct options *o, const char *key, const char *value) {
    char line[WEB_URL_MAX + sizeof "\r\n"] = "";
    struct err err = {0};
    struct answer answer;
    bool removes = !*value;
    if (!strcmp(value, "-")) {
        if (fgets(line, sizeof line, stdin)) line[strcspn(line, "\r\n")] = '\0';
        value = line;
    }
    if (!removes && !web_url_valid(value, strlen(value))) {
        (void)err_set(&err, ERR_INVALID, "%s " WEB_URL_RULE "; use '' to remove it", key);
        return usage_error(&err);
    }
    if (url_send(o, key, value, &answer, &err)) return fail(&err);
    if (o->output != OUTPUT_TABLE)
        printf("%.*s\n", (int)answer.body.len, answer.body.data ? (const char *)answer.body.data : "");
    else if (removes)
        printf("%s is now empty\n", key);
    else
        printf("%s is now set and sealed; conclave status warns if requests to it fail\n", key);
    answer_done(&answer);
    return 0;
}
