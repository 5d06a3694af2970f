/* SPDX-License-Identifier: Apache-2.0
 * The specification of a single task. It is filled by the flags of services, but it is never stored. So its command
 * and its variables are not bound by the limits of a stored one, and $PORT in them is not treated specially. */
#include "cli/run/run.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/spec_defaults.h"

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size);
    CHECK(ret);
    return ret;
}

/* KEY alone passes the caller's variable on, if there is one. */
static void variables_fill(Conclave__Services__Spec *spec, const struct flag_list *given, struct arena *arena) {
    spec->environment = memory(arena, given->count * sizeof *spec->environment);
    for (size_t i = 0; i < given->count; i++) {
        const char *item = given->items[i];
        size_t len = strcspn(item, "=");
        const char *value = item[len] ? item + len + 1 : getenv(item);
        if (!value) continue;
        Conclave__Services__Pair *pair = spec->environment[spec->n_environment++] = memory(arena, sizeof *pair);
        conclave__services__pair__init(pair);
        pair->key = arena_strndup(arena, item, len);
        pair->value = (char *)value;
        CHECK(pair->key);
    }
}

/* One word is a line for the shell. Several are a program and its arguments. An image's entrypoint gets the words
 * instead, and also a single one without a space. */
static void command_fill(Conclave__Services__Spec *spec, char *const *words, size_t count) {
    bool line = count == 1 && (!spec->image || strpbrk(words[0], " \t\n;|"));
    spec->command = line ? words[0] : NULL;
    spec->arguments = line ? NULL : (char **)words;
    spec->n_arguments = line ? 0 : count;
}

static const char *title_of(const char *image, char *const *words, size_t count, struct arena *arena) {
    size_t size = (image ? strlen(image) : 0) + 1;
    for (size_t i = 0; i < count; i++)
        size += strlen(words[i]) + 1;
    char *title = memory(arena, size), *end = stpcpy(title, image ? image : "");
    for (size_t i = 0; i < count; i++)
        end = stpcpy(stpcpy(end, end > title ? " " : ""), words[i]);
    return title;
}

int run_task_fill(struct run_task *t, struct service_flags *flags, struct arena *arena, struct err *err) {
    const struct flag_list variables = service_flags_take(flags, "env,e");
    struct compose_service service = {.spec = &t->spec};
    conclave__services__spec__init(&t->spec);
    int rc = service_flags_set(flags, &service, arena, err);
    t->spec.command = (char *)":"; /* It stands in while the other keys are checked. */
    spec_defaults_mark(&t->spec);
    spec_memory_note(&t->spec, resources_asked_memory(&flags->resources), true);
    if (rc == 0) rc = spec_read(&t->spec, &t->policy, err);
    if (rc) return rc;
    t->role = service.role;
    t->title = title_of(t->spec.image, flags->words, flags->word_count, arena);
    command_fill(&t->spec, flags->words, flags->word_count);
    variables_fill(&t->spec, &variables, arena);
    return 0;
}
