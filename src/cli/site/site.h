/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/site implements conclave site. This header has what its commands share. */
#ifndef CONCLAVE_CLI_SITE_SITE_H
#define CONCLAVE_CLI_SITE_SITE_H

#include "cli/service/client.h"

#define SITE_NAME_BYTES 256

typedef Conclave__Sites__Sites SiteList;
typedef Conclave__Sites__Site SiteRow;
typedef Conclave__Sites__Certificate SiteCertificate;

/* Writes the host name of a name or URL, in lowercase. ERR_INVALID. */
int site_name_parse(const char *text, char ret[SITE_NAME_BYTES], struct err *err);
/* Reads a list whose only entry is that site. ERR_NOT_FOUND. */
int site_get(struct service_client *c, const char *name, struct arena *arena, SiteList **ret);
/* Returns what the certificate's next order is doing or waiting for, or NULL if the cluster will not order it. */
const char *site_order_text(const SiteCertificate *certificate, char *ret, size_t size);

#endif
