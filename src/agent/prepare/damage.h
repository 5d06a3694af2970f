/* SPDX-License-Identifier: Apache-2.0
 * Tells whether a download is the file that was asked for. A URI has no checksum, so this goes by what its name
 * promises: an archive must be whole, and what is no web page by its name must not be one. */
#ifndef CONCLAVE_AGENT_PREPARE_DAMAGE_H
#define CONCLAVE_AGENT_PREPARE_DAMAGE_H

#include "agent/prepare/budget.h"
#include "wire/uri.h"

/* ERR_PARSE: the file is a web page, such as servers send during maintenance. `as_html`: its Content-Type said so. */
int damage_page_check(const struct uri *uri, int fd, bool as_html, struct err *err);
/* The same, and it reads an archive to its end. ERR_LIMIT: its content does not fit into what is left of `budget`. */
int damage_check(const struct uri *uri, int fd, bool as_html, struct budget budget, struct err *err);

#endif
