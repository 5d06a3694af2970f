/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec_options.h"

#include "wire/docker_parameters.h"

static int option_read(struct container_request *r, const char *key, const char *value, struct err *err) {
    const char *fault = docker_parameter_read(r, key, value);
    return fault ? err_set(err, ERR_INVALID, "%s: '%.80s' %s", key, value, fault) : 0;
}

static int request_read(const Conclave__Services__Spec *spec, struct container_request *ret, struct err *err) {
    int rc = container_request_read(NULL, ret, err);
    ret->image = spec->image;
    for (size_t i = 0; rc == 0 && i < spec->n_volumes; i++)
        rc = option_read(ret, "volume", spec->volumes[i], err);
    for (size_t i = 0; rc == 0 && i < spec->n_tmpfs; i++)
        rc = option_read(ret, "tmpfs", spec->tmpfs[i], err);
    for (size_t i = 0; rc == 0 && i < spec->n_options; i++)
        rc = option_read(ret, spec->options[i]->key, spec->options[i]->value, err);
    return rc;
}

int spec_options_check(const Conclave__Services__Spec *spec, struct err *err) {
    struct container_request request;
    return spec->stack ? request_read(spec, &request, err) : 0;
}

const char *spec_options_need_host(const Conclave__Services__Spec *spec) {
    struct container_request request;
    if (spec->n_options == 0) return NULL;
    if (request_read(spec, &request, NULL) != 0) return "options that this version does not know";
    request.bounding = request.added; /* the default set needs no right */
    return container_needs_host(&request);
}
