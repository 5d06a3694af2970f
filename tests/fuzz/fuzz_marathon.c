/* SPDX-License-Identifier: Apache-2.0
 * Definitions of Marathon, label selectors, rules and probes. An app that is taken reads back as its normal form, makes
 * a task, and changes nothing when that form is applied to it. Every other text is refused with a fault. */
#include "base/check.h"
#include "services/marathon/app.h"
#include "services/marathon/file.h"
#include "services/marathon/selector.h"
#include "services/spec/spec_rules.h"
#include "services/spec/spec_task.h"
#include "wire/health_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_report(void *ctx, const char *id, const struct report *report) {
    struct json_writer w;
    struct buf text;
    (void)ctx, (void)id;
    buf_init(&text, 1u << 20);
    json_writer_init(&w, &text);
    (void)report_write(&w, report);
    CHECK(json_writer_finish(&w) == 0);
    buf_done(&text);
}

static void task_make(const struct compose_service *service, struct arena *arena) {
    struct policy policy;
    CHECK(spec_read(service->spec, &policy, NULL) == 0);
    const struct copy_identity copy = {.service = service->name, .host = "h"};
    CHECK(spec_task(&(struct task_recipe){.spec = service->spec,
                                          .policy = &policy,
                                          .name = "",
                                          .task_id = "",
                                          .agent_id = "",
                                          .taken = &policy.need.amounts,
                                          .copy = &copy},
                    arena));
    policy_done(&policy);
}

static void app_try(const uint8_t *data, size_t size, struct arena *arena) {
    struct report report = {0};
    struct compose_service service, again;
    bool same = false;
    json_auto_t *given = value_read(data, size, APP_TEXT_MAX, &report);
    json_auto_t *definition = given ? app_normalise(given, "/", "*", &report) : NULL;
    if (!definition || !app_to_service(definition, NULL, arena, &service, &same, &report)) {
        CHECK(report.faults.count > 0);
        return;
    }
    json_auto_t *back = app_of_service(&service);
    CHECK(app_to_service(back, &service, arena, &again, &same, &report) && same);
    task_make(&service, arena);
    value_set(back, "labels.changed", value_text("yes"));
    if (app_to_service(back, &service, arena, &again, &same, &report)) task_make(&again, arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct compose_file file;
    struct placement_rule rule;
    struct arena arena;
    arena_init(&arena, COMPOSE_FILE_ARENA);
    app_try(data, size, &arena);
    (void)app_file_is(data, size);
    (void)app_file_read(data, size, &(struct app_file_host){NULL, on_report}, &arena, &file);
    const char *text = arena_strndup(&arena, (const char *)data, size);
    if (text) (void)selector_judge(text, NULL, 0), (void)placement_rule_read(text, &rule, NULL);
    if (text) (void)health_probe_read(text, &(struct health_check){0});
    arena_done(&arena);
    return 0;
}
