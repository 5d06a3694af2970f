/* SPDX-License-Identifier: Apache-2.0
 * The keys of the Compose specification, and their readers. A test compares the tables with
 * docs/reference/STACK-KEYS.md. */
#ifndef CONCLAVE_SERVICES_COMPOSE_KEYS_H
#define CONCLAVE_SERVICES_COMPOSE_KEYS_H

#include "services/compose/reader.h"

extern const struct stack_key stack_top_keys[], stack_service_keys[];
extern const struct stack_key stack_volume_keys[];                      /* of an entry of the top-level volumes */
extern const struct stack_key stack_mount_keys[];                       /* of the long form of a service's volumes */
extern const struct stack_key stack_network_keys[];                     /* of an entry of the top-level networks */
extern const struct stack_key stack_attachment_keys[];                  /* of an entry of a service's networks */
extern const struct stack_key stack_port_keys[];                        /* of the long form of a service's ports */
extern const struct stack_key stack_secret_keys[], stack_config_keys[]; /* of an entry of those at the top level */
/* Of the long forms of a service's secrets and configs, depends_on, devices, ulimits, env_file and extends. */
extern const struct stack_key stack_use_keys[], stack_need_keys[], stack_device_keys[], stack_ulimit_keys[],
    stack_env_file_keys[], stack_extends_keys[];
extern const struct stack_key stack_include_keys[];
/* These run in their order when all services have been read, and before each is checked as a whole. NULL ends them. */
extern void (*const stack_steps[])(struct stack_reader *r);

typedef void stack_key_reader(struct stack_reader *r, const struct tree_item *item);

/* process.c */
stack_key_reader stack_confined_read, stack_stdio_read, stack_run_write_read, stack_socket_families_read,
    stack_entrypoint_read, stack_command_read, stack_pairs_read, stack_label_file_read, stack_env_file_read,
    stack_environment_read, stack_test_read, stack_timing_read, stack_health_read;
/* Adds KEY=VALUE to x-options as a correction (stack_corrects), from feature level 4 on. */
void stack_parameter_add(struct stack_reader *r, char *option);
void stack_health_step(struct stack_reader *r);
/* Returns the text that Compose makes of an unquoted value, which YAML may read as a boolean or a number. */
const char *stack_bare_text(struct stack_reader *r, const char *text);
/* Returns the first entry of a mapping or of a list of KEY=VALUE, and the value of such an entry; or NULL. */
const struct tree_item *stack_pairs_first(struct stack_reader *r, const struct tree_item *item);
const char *stack_pair_value(struct stack_reader *r, const struct tree_item *pair);

/* build.c */
extern const struct stack_key stack_build_keys[];
stack_key_reader stack_build_read;
typedef void stack_option_adder(struct stack_reader *r, const struct tree_item *item, const char *option,
                                const char *value);
void stack_ulimits_each(struct stack_reader *r, const struct tree_item *item, stack_option_adder *add);

/* container.c */
stack_key_reader stack_option_read, stack_options_read, stack_privileged_read, stack_devices_read, stack_security_read,
    stack_sysctls_read, stack_ulimits_read, stack_pull_read, stack_pids_read, stack_tmpfs_read;

/* deploy.c */
stack_key_reader stack_mode_read, stack_replicas_read, stack_restart_read, stack_condition_read, stack_constraints_read,
    stack_failure_action_read, stack_schedule_read;
void stack_resources_step(struct stack_reader *r);
void stack_restart_imply(struct stack_reader *r); /* Makes the entered service restart if it is evidently a server. */

/* networks.c, ports.c */
stack_key_reader stack_networks_read, stack_container_name_read, stack_endpoint_mode_read;
void stack_networks_step(struct stack_reader *r);
/* Returns the key of the service whose network that one shares, or NULL. */
const char *stack_network_owner(struct stack_reader *r, const struct tree_item *definition);
void stack_ports_take(struct stack_reader *r); /* The service's networks are known by then. */

struct port_entry { /* as the file has it; "" is a part that it lacks */
    const struct tree_item *item;
    const char *address, *published, *target, *protocol;
    bool of_machine;
};

/* Splits the short syntax. */
struct port_entry stack_port_split(struct stack_reader *r, const struct tree_item *item);

/* mounts.c */
stack_key_reader stack_volumes_read, stack_mounts_read;
void stack_volumes_from_step(struct stack_reader *r);
void stack_beside_step(struct stack_reader *r);
void stack_tmpfs_add(struct stack_reader *r, const struct tree_item *item, const char *text); /* PATH[:OPTIONS] */

/* order.c, secrets.c */
stack_key_reader stack_depends_on_read, stack_values_declare, stack_values_read, stack_pull_secret_read;
char *stack_file_mode_read(struct stack_reader *r, const struct tree_item *item); /* as four octal digits */
void stack_order_step(struct stack_reader *r);
/* Returns a mapping whose keys are the services that one needs by its links, volumes_from and network_mode. As in
 * Compose, they count as its depends_on. Mistakes are left to the readers of those keys. */
const struct tree *stack_implied_needs(struct stack_reader *r, const struct tree_item *definition);

/* relative.c */
void stack_relative_step(struct stack_reader *r);
/* Mounts a file or a directory that lies beside the Compose file. `source` is as the file has it. */
void stack_relative_mount(struct stack_reader *r, const struct tree_item *item, const char *source, const char *target,
                          bool read_only);

#endif
