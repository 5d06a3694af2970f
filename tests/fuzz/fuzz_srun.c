/* SPDX-License-Identifier: Apache-2.0
 * Any lines as the arguments of srun in a job with three nodes. Every task of the step is placed exactly once. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "cli/slurm_step/launch.h"

#define WORDS_MAX 32
#define TASKS_MAX 64

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void launches_check(struct step *step) {
    bool seen[TASKS_MAX] = {false};
    unsigned total = 0;
    CHECK(step_layout_place(&step->layout, &step->allocation, (const unsigned[]){0, 0, 0}));
    step->common.directory = (char *)"/data"; /* step_launch_prepare would create files */
    for (unsigned node = 0; node < step->layout.nodes; node++) {
        const Conclave__Step__Launch launch = step_launch_of(step, node);
        CHECK(launch.n_tasks > 0);
        for (size_t i = 0; i < launch.n_tasks; i++, total++) {
            CHECK(launch.tasks[i]->id < step->layout.tasks && !seen[launch.tasks[i]->id]);
            seen[launch.tasks[i]->id] = true;
        }
    }
    CHECK(total == step->layout.tasks);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static const struct step_job job = {.directory_fd = -1, .count = 3};
    static FILE *silence;
    struct step step = {.job = &job,
                        .allocation = {3, {(char *)"n1", (char *)"n2", (char *)"n3"}, (unsigned)(len % 5), 2, 1}};
    char *text = calloc(len + 1, 1), *rest = text, *argv[WORDS_MAX + 1] = {(char *)"srun"};
    struct buf warnings;
    struct err err;
    int argc = 1, status;
    if (!silence) silence = fopen("/dev/null", "we");
    CHECK(text && silence);
    if (len) memcpy(text, data, len);
    while (rest && argc < WORDS_MAX)
        argv[argc++] = strsep(&rest, "\n");
    FILE *const out = stdout, *const errors = stderr;
    stdout = stderr = silence;
    optind = 0;
    const bool valid = step_request_read(&step.request, &job, argc, argv, &status);
    stdout = out;
    stderr = errors;
    buf_init(&warnings, 1u << 20);
    arena_init(&step.arena, 1u << 28);
    if (valid && step_layout_plan(&step.layout, &step.request, &step.allocation, &warnings, &err) == 0 &&
        step.layout.tasks <= TASKS_MAX)
        launches_check(&step);
    arena_done(&step.arena);
    buf_done(&warnings);
    free(text);
    return 0;
}
