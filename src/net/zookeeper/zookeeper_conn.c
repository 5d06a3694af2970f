/* SPDX-License-Identifier: Apache-2.0
 * A frame is a length and a Jute record: big-endian integers, and strings and lists behind their length (-1: null). */
#include "net/zookeeper/zookeeper_conn.h"

#include <stdio.h>

#define TIMEOUT_LEAST_MS 4000 /* ZooKeeper's default bounds */
#define TIMEOUT_MOST_MS  40000
#define PASSWORD_BYTES   16
#define XID_EVENT        (-1)
#define STATE_CONNECTED  3
#define PERMISSION_READ  1

enum operation {
    OP_CLOSE = -11,
    OP_CREATE = 1,
    OP_DELETE = 2,
    OP_EXISTS = 3,
    OP_GET_DATA = 4,
    OP_SET_DATA = 5,
    OP_GET_ACL = 6,
    OP_SET_ACL = 7,
    OP_GET_CHILDREN = 8,
    OP_SYNC = 9,
    OP_PING = 11,
    OP_GET_CHILDREN2 = 12,
    OP_MULTI = 14,
    OP_CREATE2 = 15,
    OP_RECONFIG = 16,
    OP_CREATE_CONTAINER = 19,
    OP_CREATE_TTL = 21,
    OP_AUTH = 100,
    OP_SET_WATCHES = 101,
    OP_SET_WATCHES2 = 105
};
enum code {
    CODE_OK = 0,
    CODE_MARSHALLING_ERROR = -5,
    CODE_UNIMPLEMENTED = -6,
    CODE_NO_NODE = -101,
    CODE_NODE_EXISTS = -110,
    CODE_NOT_READ_ONLY = -119
};
enum event { EVENT_CREATED = 1, EVENT_DELETED = 2, EVENT_CHILDREN_CHANGED = 4 };

/* ---- Jute ---- */

struct text {
    const char *at;
    size_t len;
};

struct input {
    const uint8_t *at;
    size_t left;
    bool failed; /* something was missing, and was read as 0 or empty */
};

static struct text take(struct input *in, size_t len) {
    in->failed |= len > in->left;
    struct text text = {(const char *)in->at, in->failed ? 0 : len};
    in->at += text.len;
    in->left -= text.len;
    return text;
}

static uint64_t take_number(struct input *in, size_t len) {
    struct text bytes = take(in, len);
    uint64_t number = 0;
    for (size_t i = 0; i < bytes.len; i++)
        number = number << 8 | (uint8_t)bytes.at[i];
    return number;
}

static int32_t take_int(struct input *in) {
    return (int32_t)take_number(in, 4);
}

static struct text take_text(struct input *in) {
    int32_t len = take_int(in);
    return take(in, len == -1 ? 0 : (uint32_t)len);
}

static struct text text_of(const char *string) {
    return (struct text){string, strlen(string)};
}

static void put_int(struct buf *out, int32_t number) {
    uint32_t bytes = htobe32((uint32_t)number);
    (void)buf_append(out, &bytes, sizeof bytes);
}

static void put_long(struct buf *out, uint64_t number) {
    uint64_t bytes = htobe64(number);
    (void)buf_append(out, &bytes, sizeof bytes);
}

static void put_text(struct buf *out, struct text text) {
    put_int(out, (int32_t)text.len);
    (void)buf_append(out, text.at, text.len);
}

static size_t frame_begin(struct buf *out) {
    put_int(out, 0);
    return out->len;
}

static void frame_end(struct zk_conn *c, size_t begin) {
    uint32_t len = htobe32((uint32_t)(c->out.len - begin));
    if (c->out.failed)
        c->ending = true;
    else
        memcpy(c->out.data + begin - sizeof len, &len, sizeof len);
}

static size_t reply_begin(struct buf *out, int32_t xid, uint64_t zxid, enum code code) {
    size_t begin = frame_begin(out);
    put_int(out, xid);
    put_long(out, zxid);
    put_int(out, code);
    return begin;
}

/* ---- the tree ---- */

enum place { PLACE_NONE, PLACE_ANCESTOR, PLACE_DIRECTORY, PLACE_NODE };

bool zk_directory_valid(const char *path) {
    if (*path != '/' || strlen(path) > ZK_PATH_MAX) return false;
    for (size_t len; *path; path += len) {
        len = strcspn(++path, "/");
        if (len <= 2 && strspn(path, ".") == len) return false;
        for (size_t i = 0; i < len; i++)
            if (path[i] <= ' ' || path[i] > '~') return false;
    }
    return true;
}

#define NODE_PATH_MAX (ZK_PATH_MAX + 40)

static struct text node_path(const struct zk_tree *tree, char room[NODE_PATH_MAX]) {
    (void)snprintf(room, NODE_PATH_MAX, "%s/%s", tree->directory, tree->node.name);
    return text_of(room);
}

/* Every path that exists is a beginning of the node's path. */
static enum place place_of(const struct zk_tree *tree, struct text path) {
    char room[NODE_PATH_MAX];
    struct text whole = node_path(tree, room);
    if (path.len == 0 || path.len > whole.len || memcmp(path.at, whole.at, path.len) != 0) return PLACE_NONE;
    if (path.len == whole.len) return PLACE_NODE;
    if (path.len == strlen(tree->directory)) return PLACE_DIRECTORY;
    return path.len == 1 || whole.at[path.len] == '/' ? PLACE_ANCESTOR : PLACE_NONE;
}

static struct text data_of(const struct zk_tree *tree, enum place place) {
    return text_of(place == PLACE_NODE ? tree->node.data : "");
}

static void put_children(struct buf *out, const struct zk_tree *tree, enum place place, size_t path_len) {
    char room[NODE_PATH_MAX];
    put_int(out, place != PLACE_NODE);
    if (place == PLACE_NODE) return;
    const char *child = node_path(tree, room).at + (path_len == 1 ? 1 : path_len + 1);
    put_text(out, (struct text){child, strcspn(child, "/")});
}

static void put_stat(struct buf *out, const struct zk_tree *tree, enum place place) {
    uint64_t zxid = tree->node.zxid;
    bool node = place == PLACE_NODE;
    put_long(out, node ? zxid : 0);                                           /* czxid */
    put_long(out, node ? zxid : 0);                                           /* mzxid */
    put_long(out, node ? tree->node.wall_ms : 0);                             /* ctime */
    put_long(out, node ? tree->node.wall_ms : 0);                             /* mtime */
    put_int(out, 0);                                                          /* version */
    put_int(out, place == PLACE_DIRECTORY ? (int32_t)(zxid & INT32_MAX) : 0); /* cversion */
    put_int(out, 0);                                                          /* aversion */
    put_long(out, node ? zxid : 0);                                           /* ephemeralOwner */
    put_int(out, (int32_t)data_of(tree, place).len);                          /* dataLength */
    put_int(out, !node);                                                      /* numChildren */
    put_long(out, place == PLACE_ANCESTOR ? 0 : zxid);                        /* pzxid */
}

/* ---- watches ---- */

static void send_event(struct zk_conn *c, enum event event, struct text path) {
    size_t begin = reply_begin(&c->out, XID_EVENT, UINT64_MAX, CODE_OK);
    put_int(&c->out, event);
    put_int(&c->out, STATE_CONNECTED);
    put_text(&c->out, path);
    frame_end(c, begin);
}

void zk_conn_node_ends(struct zk_conn *c, const struct zk_tree *tree) {
    char room[NODE_PATH_MAX];
    if (c->watches_node) send_event(c, EVENT_DELETED, node_path(tree, room));
    if (c->watches_directory) send_event(c, EVENT_CHILDREN_CHANGED, text_of(tree->directory));
    c->watches_node = c->watches_directory = false;
}

/* Other watches are not kept, because nothing else changes. */
static void watch(struct zk_conn *c, enum place place, bool children) {
    c->watches_node |= place == PLACE_NODE;
    c->watches_directory |= place == PLACE_DIRECTORY && children;
}

/* Sets the watches of a client that has reconnected. Those whose change it has missed fire at once. */
static void watches_restore(struct zk_conn *c, const struct zk_tree *tree, struct input *in) {
    enum { LIST_DATA, LIST_MISSING, LIST_CHILDREN };
    bool missed = take_number(in, 8) != tree->node.zxid;
    for (int list = LIST_DATA; list <= LIST_CHILDREN; list++) {
        for (int32_t count = take_int(in); count > 0; count--) {
            struct text path = take_text(in);
            if (in->failed) return;
            enum place place = place_of(tree, path);
            if (list == LIST_MISSING) {
                if (place != PLACE_NONE) send_event(c, EVENT_CREATED, path);
            } else if (place == PLACE_NONE) {
                send_event(c, EVENT_DELETED, path);
            } else if (list == LIST_CHILDREN && place == PLACE_DIRECTORY && missed) {
                send_event(c, EVENT_CHILDREN_CHANGED, path);
            } else {
                watch(c, place, list == LIST_CHILDREN);
            }
        }
    }
}

/* ---- requests ---- */

static bool lists_children(int32_t op) {
    return op == OP_GET_CHILDREN || op == OP_GET_CHILDREN2;
}

static enum code read_decide(struct zk_conn *c, enum place place, int32_t op, struct input *in) {
    if (op != OP_GET_ACL && take_number(in, 1)) watch(c, place, lists_children(op));
    return place == PLACE_NONE ? CODE_NO_NODE : CODE_OK;
}

/* Sets *ret_path if the reply has a body. */
static enum code request_decide(struct zk_conn *c, const struct zk_tree *tree, int32_t op, struct input *in,
                                struct text *ret_path) {
    switch (op) {
    case OP_EXISTS:
    case OP_GET_DATA:
    case OP_GET_ACL:
    case OP_GET_CHILDREN:
    case OP_GET_CHILDREN2:
        *ret_path = take_text(in);
        return read_decide(c, place_of(tree, *ret_path), op, in);
    case OP_SYNC:
        *ret_path = take_text(in);
        return CODE_OK;
    case OP_SET_WATCHES:
    case OP_SET_WATCHES2:
        watches_restore(c, tree, in);
        return CODE_OK;
    case OP_CLOSE:
        c->ending = true;
        return CODE_OK;
    case OP_PING:
    case OP_AUTH: /* anybody may read, so zk://user:password@... works too */
        return CODE_OK;
    case OP_CREATE: /* many clients create the directory before they read it */
    case OP_CREATE2:
    case OP_CREATE_CONTAINER:
    case OP_CREATE_TTL:
        return place_of(tree, take_text(in)) == PLACE_NONE ? CODE_NOT_READ_ONLY : CODE_NODE_EXISTS;
    case OP_DELETE:
    case OP_SET_DATA:
    case OP_SET_ACL:
    case OP_MULTI:
    case OP_RECONFIG:
        return CODE_NOT_READ_ONLY;
    default:
        return CODE_UNIMPLEMENTED;
    }
}

static void put_body(struct buf *out, const struct zk_tree *tree, int32_t op, struct text path) {
    enum place place = place_of(tree, path);
    if (op == OP_SYNC) put_text(out, path);
    if (op == OP_GET_DATA) put_text(out, data_of(tree, place));
    if (lists_children(op)) put_children(out, tree, place, path.len);
    if (op == OP_GET_ACL) {
        put_int(out, 1); /* entries */
        put_int(out, PERMISSION_READ);
        put_text(out, text_of("world"));
        put_text(out, text_of("anyone"));
    }
    if (op != OP_SYNC && op != OP_GET_CHILDREN) put_stat(out, tree, place);
}

static void request_answer(struct zk_conn *c, const struct zk_tree *tree, struct input *in) {
    struct text path = {0};
    int32_t xid = take_int(in);
    int32_t op = take_int(in);
    enum code code = request_decide(c, tree, op, in, &path);
    if (in->failed) code = CODE_MARSHALLING_ERROR;
    size_t begin = reply_begin(&c->out, xid, tree->node.zxid, code);
    if (code == CODE_OK && path.at) put_body(&c->out, tree, op, path);
    frame_end(c, begin);
}

/* The reply does not say "read-only", because clients refuse such a server by default. */
static void handshake_answer(struct zk_conn *c, struct input *in) {
    static const char password[PASSWORD_BYTES];
    int32_t version = take_int(in);
    (void)take_number(in, 8); /* the last zxid that it saw may be of another cluster, or of a real ZooKeeper */
    int32_t timeout_ms = take_int(in);
    uint64_t session = take_number(in, 8);
    (void)take_text(in); /* its password */
    c->ending = in->failed || version != 0;
    if (c->ending) return;
    c->connected = true;
    if (timeout_ms > TIMEOUT_LEAST_MS) c->timeout_ms = timeout_ms < TIMEOUT_MOST_MS ? timeout_ms : TIMEOUT_MOST_MS;
    size_t begin = frame_begin(&c->out);
    put_int(&c->out, version);
    put_int(&c->out, (int32_t)c->timeout_ms);
    put_long(&c->out, session ? session : c->session);
    put_text(&c->out, (struct text){password, sizeof password});
    if (in->left) (void)buf_append_byte(&c->out, 0); /* clients before 3.4 neither send nor expect this flag */
    frame_end(c, begin);
}

/* ---- framing ---- */

/* Four letters in place of the first length are a command of an administrator, or another protocol. */
static void word_answer(struct zk_conn *c) {
    (void)buf_append_str(&c->out, memcmp(c->frame, "ruok", 4) == 0
                                      ? "imok"
                                      : "This is the read-only ZooKeeper port of a Conclave master. Its only "
                                        "four-letter command is ruok. For more, run conclave status.\n");
}

/* The size of the current frame with its length, as far as that is known. */
static uint64_t frame_size(const struct zk_conn *c) {
    struct input in = {.at = c->frame, .left = c->received};
    return 4 + take_number(&in, 4);
}

static size_t at_most(uint64_t n, size_t max) {
    return n < max ? (size_t)n : max;
}

static void frame_answer(struct zk_conn *c, const struct zk_tree *tree) {
    struct input in = {.at = c->frame + 4, .left = at_most(c->received - 4, ZK_REQUEST_MAX)};
    c->received = 0;
    c->requests++;
    if (c->connected)
        request_answer(c, tree, &in);
    else
        handshake_answer(c, &in);
}

void zk_conn_receive(struct zk_conn *c, const struct zk_tree *tree, const uint8_t *data, size_t len) {
    for (size_t n; len > 0 && !c->ending; data += n, len -= n) {
        size_t kept = at_most(c->received, sizeof c->frame);
        n = at_most(frame_size(c) - c->received, len);
        memcpy(c->frame + kept, data, at_most(n, sizeof c->frame - kept));
        c->received += n;
        if (frame_size(c) > 4 + ZK_FRAME_MAX) {
            if (!c->connected) word_answer(c);
            c->ending = true;
        } else if (c->received == frame_size(c)) {
            frame_answer(c, tree);
        }
    }
}

void zk_conn_init(struct zk_conn *c, uint64_t session) {
    *c = (struct zk_conn){.session = session, .timeout_ms = TIMEOUT_LEAST_MS};
    buf_init(&c->out, ZK_OUTPUT_MAX);
}

void zk_conn_done(struct zk_conn *c) {
    buf_done(&c->out);
}
