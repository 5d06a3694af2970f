/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/volume/transfer.h"

#define PATH_BYTES 4096

void transfer_path(const char *agent_id, const char *role, const char *name, struct buf *ret) {
    buf_init(ret, PATH_BYTES);
    (void)buf_append_str(ret, VOLUMES_PATH "/archive?agent=");
    url_component(agent_id, ret);
    (void)buf_append_str(ret, "&role=");
    url_component(role, ret);
    (void)buf_append_str(ret, "&name=");
    url_component(name, ret);
}
