/* SPDX-License-Identifier: Apache-2.0
 * Files over HTTP, with the paths and answers of Mesos: /files/read, browse and download, READ_FILE and LIST_FILES.
 * A process serves its own log if stderr is a file. An agent adds the sandboxes. */
#ifndef CONCLAVE_NET_OPERATOR_FILES_H
#define CONCLAVE_NET_OPERATOR_FILES_H

#include <sys/stat.h>
#include <uv.h>

#include "net/operator/call.h"

#define FILES_PATH_BYTES 4096

struct served_file {
    int fd;
    struct stat st;
    uint64_t (*gone)(int fd); /* tells how many bytes at its beginning were freed; NULL: none ever are */
};

struct file_source {
    uv_loop_t *loop;
    const char *log_dir; /* "/master" or "/slave": the directory that has the file "log" */
    /* Opens any other path with O_PATH, and returns 0 or the HTTP status. NULL: there are no others. */
    int (*open)(const void *ctx, const char *path, struct served_file *ret);
    const void *ctx;
};

/* Looks where stderr goes, once at the start. A file becomes the flag external_log_file. */
void files_find_log(void);

/* Opens a regular file for reading. Returns 0 or the HTTP status. */
int files_open(const struct file_source *source, const char *path, struct served_file *ret);

void files_read(const struct file_source *source, const struct http_request *request);
void files_browse(const struct file_source *source, const struct http_request *request);
void files_download(const struct file_source *source, const struct http_request *request);

void operator_list_files(const struct operator_call *call, const struct file_source *source, const char *path);
/* Answers with at most 64 KiB. */
void operator_read_file(const struct operator_call *call, const struct file_source *source, const char *path,
                        uint64_t offset, uint64_t length);

#define FILES_DISPOSITION_BYTES 160
/* Makes the Content-Disposition under which a browser saves the file. Odd characters of its name become '_'. */
void files_disposition(const char *path, char ret[FILES_DISPOSITION_BYTES]);

#endif
