/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/image_defaults.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/prepare/image_store.h"
#include "agent/prepare/paths.h"
#include "wire/container_values.h"
#include "wire/task_labels.h"

#define TEST_WORDS_MAX 256
#define DAY_MS         86400000

static int text_save(const struct job *job, const char *file, const char *text, struct err *err) {
    return file_replace(job->dir_fd, file, text, strlen(text), false, err);
}

/* ---- HEALTHCHECK ---- */

/* Returns 0 for what the image leaves open, and for what the task states itself. */
static uint64_t timing_of(const struct job *job, const json_t *check, const char *key, int letter, json_int_t unit) {
    json_int_t value = json_integer_value(json_object_get(check, key)) / unit;
    return strchr(job->order->image_check, letter) || value < 0 ? 0 : value < DAY_MS ? (uint64_t)value : DAY_MS;
}

/* Returns the words of the test, or NULL if they are not all texts. The line of CMD-SHELL goes to the image's SHELL. */
static json_t *words_of(const json_t *config, const json_t *test, bool line) {
    const json_t *shell = json_object_get(config, "Shell");
    json_t *words = !line                    ? json_array()
                    : json_array_size(shell) ? json_deep_copy(shell)
                                             : json_pack("[ss]", "/bin/sh", "-c");
    for (size_t i = 1; i < json_array_size(test); i++)
        (void)json_array_append(words, json_array_get(test, i));
    for (size_t i = 0; i < json_array_size(words); i++)
        if (!json_is_string(json_array_get(words, i))) return NULL;
    return words;
}

static int check_take(struct job *job, const json_t *config, struct err *err) {
    static char *args[TEST_WORDS_MAX];
    const json_t *check = json_object_get(config, "Healthcheck"), *test = json_object_get(check, "Test");
    const char *form = json_string_value(json_array_get(test, 0));
    if (json_array_size(test) == 0 || (form && !strcmp(form, "NONE"))) return 0;
    bool line = form && !strcmp(form, "CMD-SHELL"),
         valid = (line || (form && !strcmp(form, "CMD"))) && json_array_size(test) > 1;
    const json_t *words = valid ? words_of(config, test, line) : NULL;
    if (!words || json_array_size(words) > TEST_WORDS_MAX)
        return err_set(err, ERR_INVALID,
                       "the image's HEALTHCHECK is malformed; set or disable the service's healthcheck");
    Conclave__Prepare__Process *process = job->order->checks[0];
    for (process->n_args = 0; process->n_args < json_array_size(words); process->n_args++)
        args[process->n_args] = text_of("%s", json_string_value(json_array_get(words, process->n_args)));
    process->args = args;
    process->program = args[0];
    uint64_t timeout_ms = timing_of(job, check, "Timeout", OWN_TIMEOUT, 1000000);
    int rc = text_save(job, PREPARER_CHECK_MS, text_of("%" PRIu64, timeout_ms), err);
    const char *timings = text_of("%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64,
                                  timing_of(job, check, "Interval", OWN_INTERVAL, 1000000), timeout_ms,
                                  timing_of(job, check, "StartPeriod", OWN_START_PERIOD, 1000000),
                                  timing_of(job, check, "StartInterval", OWN_START_INTERVAL, 1000000),
                                  timing_of(job, check, "Retries", OWN_RETRIES, 1));
    return rc ? rc : text_save(job, PREPARER_CHECK, timings, err);
}

int image_check_take(struct job *job, int entry_fd, struct err *err) {
    struct buf text;
    if (!job->order->image_check || !job->order->n_checks) return 0;
    buf_init(&text, IMAGE_CONFIG_MAX);
    int rc = file_load(entry_fd, IMAGE_ORIGINAL, &text, err);
    const json_t *whole = rc ? NULL : json_loadb((const char *)text.data, text.len, 0, NULL);
    buf_done(&text);
    if (rc == 0 && !whole) rc = err_set(err, ERR_PARSE, "the image configuration is not valid JSON");
    return rc ? rc : check_take(job, json_object_get(whole, "config"), err);
}

/* ---- VOLUME ---- */

/* Returns the path without repeated slashes and without one at its end, or NULL if nothing can be mounted there. */
static const char *path_tidy(const char *given) {
    char *path = text_of("/%.500s", given), *end = path;
    for (const char *at = path; *at; at++)
        if (*at != '/' || (at[1] && at[1] != '/')) *end++ = *at;
    *end = '\0';
    return path[strspn(path, "/.")] && container_path_valid(path) && !strchr(path, ':') && strlen(given) <= 500 ? path
                                                                                                                : NULL;
}

/* A mount above a VOLUME keeps its files too. */
static bool is_covered(const struct container_request *r, const char *path) {
    for (size_t i = 0; i < r->volume_n; i++) {
        const char *target = *r->volumes[i].target == '/' ? path_tidy(r->volumes[i].target) : NULL;
        if (target && (!strcmp(path, target) || (path_within(path, target) && !r->volumes[i].read_only))) return true;
    }
    return false;
}

/* Images declare these to make them writable, and not to keep anything. */
static bool is_scratch(const char *path) {
    return path_within(path, "/tmp") || path_within(path, "/var/tmp") || path_within(path, "/run") ||
           path_within(path, "/var/run");
}

/* In a stack, the parameter volume=PATH is an anonymous volume that is deleted with the copy. */
const char *temporary_volume_next(const struct job *job, size_t *cursor) {
    const Mesos__V1__ContainerInfo__DockerInfo *docker = job->order->container->docker;
    while (job->order->image_volumes && docker && *cursor < docker->n_parameters) {
        const Mesos__V1__Parameter *parameter = docker->parameters[(*cursor)++];
        const char *path = strcmp(parameter->key, "volume") ? NULL : path_tidy(parameter->value);
        if (path) return path;
    }
    return NULL;
}

/* Returns whether any of them is meant to hold data. */
static bool temporary_volumes_add(const struct job *job, json_t *to) {
    const char *path;
    bool holds_data = false;
    for (size_t cursor = 0; (path = temporary_volume_next(job, &cursor));) {
        if (is_covered(&job->request, path)) continue;
        (void)json_array_append_new(to, json_string(path));
        holds_data |= !is_scratch(path);
    }
    return holds_data;
}

int image_volumes_find(const struct job *job, const json_t *config, json_t **ret, struct err *err) {
    json_t *all = job->order->image_volumes ? json_object_get(config, "Volumes") : NULL;
    const char *kept = "";
    size_t count = 0;
    *ret = json_array();
    for (void *at = json_object_iter(all); at; at = json_object_iter_next(all, at)) {
        const char *path = path_tidy(json_object_iter_key(at));
        if (!path || is_covered(&job->request, path)) continue;
        if (json_array_size(*ret) == IMAGE_VOLUMES_MAX || strlen(kept) + strlen(path) + 1 >= IMAGE_VOLUMES_BYTES)
            return err_set(err, ERR_LIMIT, "the image declares too many VOLUMEs; add mounts for them to the service");
        (void)json_array_append_new(*ret, json_string(path));
        if (!is_scratch(path)) kept = text_of("%s%s%s", kept, count++ ? ":" : "", path);
    }
    bool has_temporary = temporary_volumes_add(job, *ret) || count > 0;
    if (count == 0 || !job->order->image_volumes || strcmp(job->order->image_volumes, LABEL_REPORT) != 0)
        return has_temporary ? text_save(job, PREPARER_TEMPORARY, "", err) : 0;
    int rc = text_save(job, PREPARER_VOLUMES, kept, err);
    return rc ? rc
              : err_set(err, ERR_EXISTS,
                        "the image declares VOLUME %.100s; restarting the copy with a volume at that path", kept);
}

/* ---- EXPOSE ---- */

void image_ports_save(const struct job *job, const json_t *config) {
    json_t *exposed = json_object_get(config, "ExposedPorts");
    const char *list = "";
    for (void *at = json_object_iter(exposed); at; at = json_object_iter_next(exposed, at)) {
        const char *key = json_object_iter_key(at);
        size_t len = strcspn(key, "/");
        if ((!key[len] || !strcmp(key + len, "/tcp")) && strlen(list) + len + 1 < PREPARER_EXPOSED_BYTES)
            list = text_of("%s%.*s ", list, (int)len, key);
    }
    if (*list) (void)text_save(job, PREPARER_EXPOSED, list, NULL);
}
