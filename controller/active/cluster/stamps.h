/* Recognizes a copy of a broker's disk that was taken since the broker's last start, and so has the
 * right boot ID, and the true disk if such a copy was accepted (docs/decisions/0094-durable-stamps.md).
 *
 * A disk's stamp counts the writes of its file `origin`. Heartbeats report it once it is durable, so
 * only a copy can return with a lower one. The controllers exchange the stamps, and each stores them
 * in its own directory. On the loop's thread. */
#pragma once

#include "controller/context/calls.h"

/* Of a registered broker. */
void stamps_note_beat(struct controller *c, uint32_t broker, const Weir__BrokerBeat *beat);

/* True: a disk was displaced by an older copy of itself, and the call was answered. */
bool stamps_reject_displaced(struct controller *c, struct session_call *call,
                             const Weir__RegisterBroker *in,
                             const Weir__CmdRegisterBroker *command);
/* The last check of a registration. True: a disk has gone back in time, and the call was answered. */
bool stamps_reject(struct controller *c, struct session_call *call, const Weir__RegisterBroker *in,
                   const Weir__CmdRegisterBroker *command);
