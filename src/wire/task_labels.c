/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/task_labels.h"

#include <string.h>

#include "base/number.h"
#include "wire/container_values.h"

#define PATH_BYTES_MAX 4095

bool label_signal_released(const char *name) {
    static const char *const names[] = {"TERM", "INT", "QUIT", "HUP", "USR1", "USR2", "WINCH", "KILL"};
    if (!strncmp(name, "SIG", 3)) name += 3;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcmp(name, names[i])) return true;
    return false;
}

bool label_working_dir_valid(const char *path) {
    return *path == '/' && strlen(path) <= PATH_BYTES_MAX;
}

enum label_scope label_scope(const char *name) {
    return !strcmp(name, "first") ? SCOPE_FIRST : !strcmp(name, "all") ? SCOPE_ALL : SCOPE_UNSET;
}

static bool parameter_stops_all(const Mesos__V1__ContainerInfo *container) {
    const Mesos__V1__ContainerInfo__DockerInfo *docker = container ? container->docker : NULL;
    for (size_t i = 0; docker && i < docker->n_parameters; i++)
        if (!strcmp(docker->parameters[i]->key, "label") && !strcmp(docker->parameters[i]->value, PARAMETER_STOP_ALL))
            return true;
    return false;
}

/* Returns what is wrong with the label, or NULL. */
static const char *label_read(const char *key, const char *value, struct task_labels *ret) {
    if (!strcmp(key, LABEL_WORKING_DIR)) {
        if (ret->working_dir) return "is set twice";
        ret->working_dir = value;
        return label_working_dir_valid(value) ? NULL : "must be an absolute path of at most 4095 bytes";
    }
    if (!strcmp(key, LABEL_STOP_SIGNAL)) {
        if (ret->stop_signal) return "is set twice";
        ret->stop_signal = signal_number(value);
        return ret->stop_signal ? NULL : SIGNAL_RULE;
    }
    if (!strcmp(key, LABEL_STOP_SCOPE)) {
        if (ret->stop_scope) return "is set twice";
        ret->stop_scope = label_scope(value);
        return ret->stop_scope ? NULL : "must be 'first' or 'all'";
    }
    if (!strcmp(key, LABEL_CHECK_ADDRESS)) {
        if (ret->check_advertised) return "is set twice";
        ret->check_advertised = true;
        return strcmp(value, LABEL_ADVERTISED) ? "must be " LABEL_ADVERTISED : NULL;
    }
    if (!strcmp(key, LABEL_CONFINED)) return strcmp(value, "true") ? "must be true" : NULL;
    if (!strcmp(key, LABEL_UNHEALTHY)) ret->spared = !strcmp(value, LABEL_REPORT);
    if (!strcmp(key, LABEL_START_INTERVAL))
        (void)number_parse(value, strlen(value), UINT32_MAX, &ret->start_interval_ms);
    if (!strcmp(key, LABEL_EARLY_INTERVAL))
        (void)number_parse(value, strlen(value), UINT32_MAX, &ret->early_interval_ms);
    if (!strcmp(key, LABEL_IMAGE_CHECK)) ret->image_check = value;
    if (!strcmp(key, LABEL_IMAGE_VOLUMES)) ret->image_volumes = value;
    if (!strcmp(key, LABEL_HOST_PATHS)) ret->host_paths = value;
    if (!strcmp(key, LABEL_SHARED_PATHS)) ret->shared_paths = value;
    if (!strcmp(key, LABEL_SUBPATHS)) ret->subpaths = value;
    if (!strcmp(key, LABEL_SETUP_STEP)) ret->setup_step = value;
    if (!strcmp(key, LABEL_DOCKER_PROCESS)) ret->docker_process = true;
    if (!strcmp(key, LABEL_PROXY_FILE)) ret->proxy_file = true;
    if (!strcmp(key, LABEL_STDIN_OPEN)) ret->stdin_open = true;
    if (strncmp(key, LABEL_PREFIX, strlen(LABEL_PREFIX)) != 0) return NULL;
    return "is not recognized: use " LABEL_WORKING_DIR ", " LABEL_STOP_SIGNAL ", " LABEL_STOP_SCOPE
           ", " LABEL_CHECK_ADDRESS " or another prefix";
}

int task_labels_read(const Mesos__V1__TaskInfo *task, struct task_labels *ret, struct err *err) {
    *ret = (struct task_labels){0};
    for (size_t i = 0; task->labels && i < task->labels->n_labels; i++) {
        const Mesos__V1__Label *label = task->labels->labels[i];
        const char *wrong = label_read(label->key, label->value ? label->value : "", ret);
        if (wrong) return err_set(err, ERR_INVALID, "Task's label '%.80s' %s", label->key, wrong);
    }
    if (!ret->stop_scope && parameter_stops_all(task->container)) ret->stop_scope = SCOPE_ALL;
    return 0;
}

const char *task_kept_files(const Mesos__V1__TaskInfo *task) {
    for (size_t i = 0; task->labels && i < task->labels->n_labels; i++)
        if (!strcmp(task->labels->labels[i]->key, LABEL_KEPT_FILES) && task->labels->labels[i]->value)
            return task->labels->labels[i]->value;
    return "";
}

bool label_list_has(const char *list, const char *name) {
    for (const char *at = list; *at; at += strcspn(at, ":"), at += *at == ':')
        if (strcspn(at, ":") == strlen(name) && !strncmp(at, name, strlen(name))) return true;
    return false;
}

static bool has_label(const Mesos__V1__TaskInfo *task, const char *key) {
    for (size_t i = 0; task->labels && i < task->labels->n_labels; i++)
        if (!strcmp(task->labels->labels[i]->key, key)) return true;
    return false;
}

bool task_is_confined(const Mesos__V1__TaskInfo *task) {
    return has_label(task, LABEL_CONFINED);
}

bool task_is_attached(const Mesos__V1__TaskInfo *task) {
    return has_label(task, LABEL_ATTACHED);
}
