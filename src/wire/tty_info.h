/* SPDX-License-Identifier: Apache-2.0
 * The size of the terminal that a TTYInfo asks for. A missing or impossible size counts as 24 by 80. Pure. */
#ifndef CONCLAVE_WIRE_TTY_INFO_H
#define CONCLAVE_WIRE_TTY_INFO_H

#include "mesos/v1/mesos.pb-c.h"

static inline uint16_t tty_extent(uint32_t asked, uint16_t usual) {
    return asked > 0 && asked <= UINT16_MAX ? (uint16_t)asked : usual;
}

static inline uint16_t tty_rows(const Mesos__V1__TTYInfo *tty) {
    return tty_extent(tty->window_size ? tty->window_size->rows : 0, 24);
}

static inline uint16_t tty_columns(const Mesos__V1__TTYInfo *tty) {
    return tty_extent(tty->window_size ? tty->window_size->columns : 0, 80);
}

#endif
