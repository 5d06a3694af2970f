/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/shipped_edits.h"

#include <string.h>

#include "base/check.h"
#include "cli/client/api.h"
#include "cli/service/volume_find.h"
#include "cli/term/plain.h"
#include "services/spec/spec_secrets.h"
#include "wire/protobuf.h"
#include "wire/secrets/tree.h"
#include "wire/volume_stream.h"

#define ASK_MS 10000

static bool is_directory(const struct stack_value *value) {
    return !strcmp(value->kind, SECRET_KIND_DIRECTORY);
}

static ProtobufCBinaryData tree_of(struct service_client *c, const struct stack_value *value) {
    Conclave__Secrets__Tree tree = CONCLAVE__SECRETS__TREE__INIT;
    Conclave__Secrets__Tree__Entry file = CONCLAVE__SECRETS__TREE__ENTRY__INIT, *entries[] = {&file};
    if (is_directory(value)) return value->bytes;
    file.path = (char *)SHIPPED_FILE;
    file.mode = value->mode;
    file.has_content = true;
    file.content = value->bytes;
    tree.entries = entries;
    tree.n_entries = 1;
    uint8_t *packed = arena_alloc(&c->arena, conclave__secrets__tree__get_packed_size(&tree));
    CHECK(packed);
    return (ProtobufCBinaryData){conclave__secrets__tree__pack(&tree, packed), packed};
}

/* Returns the agent's answer, or NULL with an error. */
static const char *agent_ask(struct service_client *c, const VolumeRow *v, ProtobufCBinaryData tree, struct err *err) {
    struct answer answer;
    if (!v->agent_id)
        return (void)err_set(err, ERR_NOT_FOUND, "the machine is no longer registered with the cluster"), NULL;
    const struct api_call *call =
        API(import_volume, &answer, .compare = true, .agent = v->agent_id, .role = v->role, .name = v->name);
    const struct request how = {.bytes = tree.data,
                                .byte_count = tree.len,
                                .headers = {"Content-Type: " VOLUME_STREAM_TYPE},
                                .timeout_ms = ASK_MS};
    int rc = api_ask(&c->o, call, &how, NULL, err);
    if (rc == ERR_INVALID)
        (void)err_set(err, rc, "a master or the volume's agent must be upgraded; see conclave upgrade check");
    if (rc) return NULL;
    const char *text = arena_strndup(&c->arena, answer.body.len ? (const char *)answer.body.data : "", answer.body.len);
    answer_done(&answer);
    CHECK(text);
    return text;
}

/* Returns the rests of the lines that begin with the word, joined by commas. */
static char *names_of(struct service_client *c, const char *answer, const char *word) {
    char *ret = arena_alloc(&c->arena, strlen(answer) + 1), *end = ret;
    size_t len = strlen(word);
    CHECK(ret);
    for (const char *line = answer; *line; line += strcspn(line, "\n"), line += *line == '\n')
        if (!strncmp(line, word, len) && line[len] == ' ')
            end = mempcpy(stpcpy(end, end == ret ? "" : ", "), line + len + 1, strcspn(line + len + 1, "\n"));
    *end = '\0';
    text_plain(ret);
    return ret;
}

static void conflict_tell(struct service_client *c, const struct stack_value *value, const char *service,
                          const char *edited, const char *changed) {
    service_say(c, "note: changes to %s are not applied to %s because a copy has written to volume %s", value->source,
                service, value->name);
    if (is_directory(value)) service_say(c, "  edited locally: %s", edited);
    if (is_directory(value)) service_say(c, "  changed by a copy: %s", changed);
    if (value->nested)
        service_say(c, "  To deploy your other edits, undo your local edits of the files that a copy changed.");
    service_say(c,
                "  To reset the volume to your local files, run conclave stop NAME, back it up with conclave volume "
                "save %s FILE, then run conclave volume rm %s and conclave up. Mount it with :ro if the service does "
                "not need to write to it.",
                value->name, value->name);
}

/* An agent cannot read a replicated volume, so the next copy compares the files before it applies an edit. A single
 * file becomes a volume only when a copy has written it. */
static bool arrives_at_replicated(struct service_client *c, const struct stack_value *value, const char *service,
                                  enum shipped_news news) {
    if (news != SHIPPED_SAME && !is_directory(value)) conflict_tell(c, value, service, "", "");
    if (news != SHIPPED_SAME && is_directory(value))
        service_say(c,
                    "note: changes to %s are applied to %s only if no copy has modified %s replicated volume %s; mount "
                    "it with :ro if the service does not need to write to it",
                    value->source, service, value->nested ? "the same files in" : "the", value->name);
    return is_directory(value);
}

static bool arrives_at(struct service_client *c, const VolumeRow *v, const struct stack_value *value,
                       const char *service, enum shipped_news news) {
    struct err err = {0};
    if (v->replication) return arrives_at_replicated(c, value, service, news);
    const char *answer = agent_ask(c, v, tree_of(c, value), &err);
    if (answer && strncmp(answer, SHIPPED_UNKNOWN, strlen(SHIPPED_UNKNOWN)) != 0) {
        const char *edited = names_of(c, answer, SHIPPED_EDITED), *changed = names_of(c, answer, SHIPPED_CHANGED);
        if (*edited && *changed) conflict_tell(c, value, service, edited, changed);
        return !*changed;
    }
    text_plain(err.text);
    if (news == SHIPPED_FIRST && answer)
        conflict_tell(c, value, service, "all files", "the volume already contained other data");
    else if (news == SHIPPED_EDIT && answer)
        service_say(c,
                    "note: changes to %s are not applied to %s yet because a copy may have modified volume %s; run "
                    "conclave restart %s to check, then repeat this command",
                    value->source, service, value->name, service);
    else if (news != SHIPPED_SAME)
        service_say(c, "note: changes to %s are not applied to %s yet because its volume on %s cannot be read: %s",
                    value->source, service, v->machine, err.text);
    return false;
}

bool shipped_edits_arrive(struct service_client *c, const char *role, const struct stack_value *value,
                          const char *service, enum shipped_news news) {
    VolumeList *list = NULL;
    if (volumes_get(c, &(struct volume_query){.name = value->name, .role = role}, &c->arena, &list)) {
        text_plain(c->err.text);
        if (news != SHIPPED_SAME)
            service_say(c, "note: changes to %s are not applied to %s: %s", value->source, service, c->err.text);
        return false;
    }
    for (size_t i = 0; i < list->n_volumes; i++)
        if (list->volumes[i]->current && strcmp(list->volumes[i]->state, "new") != 0 &&
            !arrives_at(c, list->volumes[i], value, service, news))
            return false;
    return true;
}
