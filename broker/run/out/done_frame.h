/* done_frame.h: the columns of one DONE message. */
#ifndef BROKER_RUN_OUT_DONE_FRAME_H
#define BROKER_RUN_OUT_DONE_FRAME_H

#include "broker/model/batch.h"
#include "proto/base/buf.h"
#include "proto/wire/msg.h"

/* Fills in `ret` with as many rows as one message can hold (at least one), and returns their
 * number. The message is borrowed from `scratch` until that is used again. */
uint32_t done_frame_fill(struct buf *scratch, const struct done_row *rows, uint32_t count,
                         struct msg_done *ret);

#endif
