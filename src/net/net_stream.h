/* SPDX-License-Identifier: Apache-2.0
 * The loop's side of src/net, and one TCP connection as both HTTP and links use it. It reads through the shared buffer,
 * and writes with at most one request at uv. Inside src/net only. */
#ifndef CONCLAVE_NET_NET_STREAM_H
#define CONCLAVE_NET_NET_STREAM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "base/buf.h"
#include "net/address.h"
#include "net/net.h"
#include "net/net_task.h"

#define NET_RECEIVE_BYTES 65536

/* Runs the task at the end of this turn, once however often it was deferred. A task deferred while tasks run waits for
 * the next turn, which then does not block. */
void net_defer(struct net *net, struct net_task *task);

/* The net stays until every hold is released, net_close or not. */
void net_hold(struct net *net);
void net_release(struct net *net);

/* NET_RECEIVE_BYTES, shared: consumed inside the callback that filled it. */
uint8_t *net_receive_buffer(struct net *net);

/* NULL unless the net is paced. */
struct read_set *net_read_set(const struct net *net);

/* What the filter says about a peer. */
unsigned net_filter_ask(const struct net *net, const char *peer_host);
/* Links that net_filter_apply must ask about: `task` is run by it. */
void net_watch(struct net *net, struct net_task *task);

struct net_stream;

struct net_stream_events {
    /* `data` is borrowed until the return. */
    void (*received)(struct net_stream *s, const uint8_t *data, size_t len);
    /* End of stream (UV_EOF) or an error of reading or writing. Only an error may follow UV_EOF. */
    void (*ended)(struct net_stream *s, int status);
    /* What net_stream_send could not write at once has been written. */
    void (*sent)(struct net_stream *s);
    /* uv has let go of the memory. */
    void (*closed)(struct net_stream *s);
};

struct net_stream {
    struct net *net;
    const struct net_stream_events *events;
    uv_tcp_t tcp;
    uv_write_t write;
    bool writing;       /* uv has something to write */
    uint8_t *flight;    /* memory of net_stream_send that it writes from, or NULL */
    uint64_t bytes_out; /* given to the kernel, or on the way there */
    bool ended;         /* an error was reported, or net_stream_close */
    bool reading;
    bool paced; /* it is read through the net's read_set, and not by uv */
};

/* Makes the handle; 0 or an error of uv. After success net_stream_close is the only way out. */
int net_stream_init(struct net_stream *s, struct net *net, const struct net_stream_events *events);
/* Whether it is being read, and the kernel has bytes for it. */
bool net_stream_input_waits(const struct net_stream *s);
/* TCP_NODELAY, keepalive, TCP_NOTSENT_LOWAT, TCP_USER_TIMEOUT; failures do not matter. */
void net_stream_tune(struct net_stream *s);
/* Has the stream and its owner's task paced, if the net is. It must not be read yet. */
void net_stream_pace(struct net_stream *s, struct net_task *task);
/* For the read_set: reads once from a paced stream. */
void net_stream_ready(void *stream);
/* Starts or stops reading; harmless to repeat. Returns 0 or an error of uv. */
int net_stream_read(struct net_stream *s, bool on);
/* Writes all of `out`: what the kernel does not take now is taken over, memory and all, and `sent` follows. `out` is
 * empty afterwards. Must not be called while net_stream_sending. An error calls `ended`, from here. */
void net_stream_send(struct net_stream *s, struct buf *out);
/* The same for bytes in several places, which stay the caller's. Returns true when they may be freed; else `sent`
 * follows, or the stream ends and closes, and until then they are read. Changes `bufs`. */
bool net_stream_write(struct net_stream *s, uv_buf_t *bufs, unsigned n);
bool net_stream_sending(const struct net_stream *s);
/* Bytes that the kernel has not taken. */
size_t net_stream_in_flight(const struct net_stream *s);
/* Drops everything and closes; `closed` follows from the loop. Only once. */
void net_stream_close(struct net_stream *s);
/* The other side's address; false when it has gone. */
bool net_stream_peer(const struct net_stream *s, struct address *ret);

/* Counts a server's accepts in a turn. uv takes all connections that wait, up to 4,096, unless one is left with it. */
struct net_accepts {
    struct net_task task; /* at the end of a turn with accepts; it must call net_accepts_due */
    unsigned count;
    bool left;
};

/* Whether a connection may be accepted now. If not, it is due at the end of the turn. */
bool net_accepts_allow(struct net *net, struct net_accepts *accepts);
/* Begins the next turn's count. True: a connection was left, and must be accepted now. */
bool net_accepts_due(struct net_accepts *accepts);

/* Binds a listening handle that was inited, and starts it. *ret_bound gets the real port. */
int net_listen(uv_tcp_t *tcp, const struct address *address, uv_connection_cb accepted, struct address *ret_bound,
               struct err *err);

/* The same for a Unix socket, which its owner and the members of `group` may open. Closing the handle removes it. */
int net_listen_local(uv_pipe_t *pipe, const char *path, const char *group, uv_connection_cb accepted, struct err *err);
/* Returns the user at the other end of a Unix socket, or UINT32_MAX. */
uint32_t net_stream_user(const struct net_stream *s);

#endif
