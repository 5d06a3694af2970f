/* SPDX-License-Identifier: Apache-2.0
 * Serves the files of sandboxes, and decides who may read them. */
#ifndef CONCLAVE_AGENT_API_FILES_H
#define CONCLAVE_AGENT_API_FILES_H

#include "agent/api/api.h"
#include "net/operator/files.h"

enum file_access { FILES_READ, FILES_BROWSE, FILES_LIST_TASKS };

/* Returns the sandboxes and the log, as files to serve. */
struct file_source files_source(const struct agent_api_options *o);
/* permits_allow for a file. A sandbox is for the owner of its framework, and any other path for administrators. */
bool files_allow(const struct agent_api_options *o, const struct http_request *request, const char *path,
                 enum file_access access);
/* GET /files/times: when the bytes of a task's stdout or stderr arrived. */
void files_times(const struct agent_api_options *o, const struct http_request *request);
/* GET /files/tasks: the tasks of a framework that have a sandbox here, and whose ids begin with a prefix. */
void files_tasks(const struct agent_api_options *o, const struct http_request *request);

#endif
