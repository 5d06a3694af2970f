/* SPDX-License-Identifier: Apache-2.0
 * The kinds of resources that a definition of Marathon has fields for. Each field has the name of its kind. */
#ifndef CONCLAVE_WIRE_RESOURCES_MARATHON_H
#define CONCLAVE_WIRE_RESOURCES_MARATHON_H

#define APP_FIELD_CPUS  "cpus"
#define APP_FIELD_MEM   "mem"
#define APP_FIELD_DISK  "disk"
#define APP_FIELD_GPUS  "gpus"
#define APP_FIELD_PORTS "ports"

/* Writes the first four as the text of --resources. It takes a double for each. */
#define APP_RESOURCES_FORMAT "cpus:%.3f;mem:%.3f;disk:%.3f;gpus:%.0f"

#endif
