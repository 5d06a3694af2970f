/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/offsite/volume_command.h"

#include "cli/term/print.h"

int volume_command_main(struct volume_command *command, int (*run)(struct volume_command *command),
                        const struct flag *own_flag, int argc, char **argv) {
    struct service_client *c = &command->client;
    const struct flag table[] = {
        OPTION_FLAGS(c->o), VOLUME_FLAGS(command->volume), own_flag ? *own_flag : (struct flag){0}, {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    command->volume.name = argv[rest];
    command->point = rest + 1 < argc ? argv[rest + 1] : NULL;
    int rc = run(command);
    if (rc == 0 && c->o.output != OUTPUT_TABLE) print_row(&command->result->base);
    return service_client_end(c, rc);
}
