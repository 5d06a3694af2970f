/* SPDX-License-Identifier: Apache-2.0
 * Reads what cloud-init has noted of this machine in instance-data.json. No metadata service is asked. */
#ifndef CONCLAVE_AGENT_INSTANCE_DATA_H
#define CONCLAVE_AGENT_INSTANCE_DATA_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define INSTANCE_DATA_PATH      "/run/cloud-init/instance-data.json"
#define INSTANCE_DATA_BYTES_MAX (4u << 20)
#define INSTANCE_VALUE_BYTES    128

/* A value is "" unless the file has a text there that is fit for an attribute: not too long, and without control
 * characters and semicolons. */
struct instance_data {
    char zone[INSTANCE_VALUE_BYTES], type[INSTANCE_VALUE_BYTES];
};

/* Pure. ERR_PARSE: the text is no JSON object. */
int instance_data_parse(const uint8_t *text, size_t len, struct instance_data *ret, struct err *err);
/* Most hosts have no file at INSTANCE_DATA_PATH, so that is no error. At another path it is. */
int instance_data_read(const char *path, struct instance_data *ret, struct err *err);

#endif
