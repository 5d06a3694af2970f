/* SPDX-License-Identifier: Apache-2.0
 * A blocking connection to the step daemon of a member. It carries the frames of step.proto, each after its length.
 *
 * Both sides prove that they have the key of the job, as the pre-shared key of TLS 1.3. The identity of that key names
 * the attempt and the member, so a process that is left over from an earlier attempt cannot reach a later one. */
#ifndef CONCLAVE_CLI_SLURM_STEP_LINK_H
#define CONCLAVE_CLI_SLURM_STEP_LINK_H

#include <openssl/types.h>

#include "cli/slurm_step/job.h"
#include "conclave/step.pb-c.h"
#include "wire/arena.h"

#define STEP_DATA_MAX    16000 /* bytes of input or output in one frame */
#define STEP_FRAME_MAX   (8u << 20)
#define STEP_PATIENCE_S  600 /* for a member that does not respond; the masters notice a lost one much sooner */
#define STEP_FRAME(name) CONCLAVE__STEP__FRAME__TYPE__##name

typedef Conclave__Step__Frame StepFrame;

struct step_link {
    int fd; /* for poll; -1 while the link is closed */
    /* private */
    SSL *tls;
    const struct step_job *job;
    unsigned member;
};

/* Call this once, before any other function. The process must ignore or block SIGPIPE. */
void step_links_init(void);
/* Returns a socket that listens on this member's port, or an error. ERR_EXISTS: the port is taken. */
int step_link_listen(const struct step_job *job, struct err *err);
/* Takes ownership of `fd`. After these three, the link must not move until it is closed. */
int step_link_accept(struct step_link *ret, const struct step_job *job, int fd);
/* ERR_CLOSED: nothing listens on the member's port. */
int step_link_connect(struct step_link *ret, const struct step_job *job, unsigned member, struct err *err);
/* Repeats step_link_connect for up to STEP_PATIENCE_S, and reports a long wait on stderr. */
int step_link_await(struct step_link *ret, const struct step_job *job, unsigned member, struct err *err);
void step_link_close(struct step_link *link);

StepFrame step_frame(Conclave__Step__Frame__Type type);
bool step_link_send(struct step_link *link, const StepFrame *frame);
/* Returns NULL if the connection has ended. No data stays buffered, so poll reports the next frame. */
StepFrame *step_link_receive(struct step_link *link, struct arena *arena);

#endif
