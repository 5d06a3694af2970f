/* SPDX-License-Identifier: Apache-2.0
 * The folder of --webui-dir, such as the web page of Apache Mesos.
 * It is read once at the start. So no request names a path on the disk, and the state thread never waits for one. */
#ifndef CONCLAVE_SCHEDULER_API_WEBUI_H
#define CONCLAVE_SCHEDULER_API_WEBUI_H

#include "net/http.h"

#define WEBUI_FILES_MAX      4096
#define WEBUI_FILE_BYTES_MAX (4u << 20)
#define WEBUI_BYTES_MAX      (64u << 20)

struct webui; /* opaque; NULL is a folder without files */

/* Reads the regular files below `dir`, without links and without names that begin with a dot. It needs index.html. */
int webui_load(const char *dir, struct webui **ret, struct err *err);
void webui_free(struct webui *webui);

/* "/" is index.html. */
bool webui_has(const struct webui *webui, const char *path);
/* Answers a request for a path that it has. */
void webui_reply(const struct webui *webui, const struct http_request *request);

#endif
