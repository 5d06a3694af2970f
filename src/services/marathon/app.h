/* SPDX-License-Identifier: Apache-2.0
 * Marathon's definitions of apps and groups as services, and back. No I/O, and no state: masters and the CLI share it.
 *
 *   normalise.c    makes a definition of the JSON that was given
 *   body.c         writes that with the keys of a plain file, of which compose_body_read makes a specification
 *   definition.c   leads from a specification back to a definition
 *
 * So an app has nothing that a plain file could not say. What the way back would spell otherwise, or cannot know, is
 * kept as a patch in `app.written`. Each part of that patch is shown for as long as it means what the service has.
 * A new definition changes only the keys in which it differs from the old one, so those that Marathon lacks stay. */
#ifndef CONCLAVE_SERVICES_MARATHON_APP_H
#define CONCLAVE_SERVICES_MARATHON_APP_H

#include "services/body/compose.h"
#include "services/marathon/value.h"
#include "services/spec/spec_app.h"

#define APP_TEXT_MAX (1u << 20) /* bytes of one request */

/* Makes an id absolute, and resolves "." and "..". `base` is a group, or "/". False: it is neither valid nor the
 * root. */
bool app_id_resolve(const char *base, const char *id, char ret[APP_ID_BYTES]);
/* Whether the id lies in the group, at any depth. */
bool app_id_within(const char *id, const char *group);

/* Returns the definition as Marathon would store it, or NULL with faults. Relative ids begin at `base`, and `role` is
 * for one that names none. */
json_t *app_normalise(json_t *given, const char *base, const char *role, struct report *report);
/* Returns what a partial update makes of a definition. It has still to be normalised. */
json_t *app_updated(json_t *definition, json_t *update);

/* Returns the definition of any service, which needs its name, role and count. */
json_t *app_of_service(const struct compose_service *service);
/* Makes the service of a definition, in the arena. `stored` is the one that exists, or NULL. It may complete the
 * definition. *ret_same says that the specification is a copy of the stored one. False: there are faults. */
bool app_to_service(json_t *definition, const struct compose_service *stored, struct arena *arena,
                    struct compose_service *ret, bool *ret_same, struct report *report);

/* Returns a copy in the arena, or NULL if that is full. */
Conclave__Services__Spec *app_spec_copy(const Conclave__Services__Spec *spec, struct arena *arena);
/* Each port without a service port gets the one of its place in `stored`, which may be NULL, unless another has it. */
void app_service_ports_keep(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored);

/* ---- for the files of this directory ---- */

/* Marathon's normalisation without its validation. Returns NULL only if `given` is no object. */
json_t *app_complete(json_t *given, struct report *report);
void app_validate(json_t *definition, struct report *report);
/* Returns the list of its ports in either kind of network, or NULL. */
json_t *app_ports(json_t *definition);
bool app_on_host_network(json_t *definition);
bool app_is_resident(json_t *definition);
/* Returns the keys of a plain file. What cannot be carried over is a fault or a note. */
json_t *app_body(json_t *definition, struct report *report);
void app_container_add(json_t *definition, json_t *body, struct report *report);
/* Notes the names of Mesos-DNS and DC/OS that it has, and its virtual addresses. */
void app_peer_names_note(json_t *definition, struct report *report);
/* Returns the definition that the specification implies, without `app.written`. */
json_t *app_implied(const struct compose_service *service);

#endif
