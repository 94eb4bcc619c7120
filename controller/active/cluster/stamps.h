/* Recognizes a copy of a broker's disk that was taken since the broker's last start, and so has the
 * right boot ID, and the true disk if such a copy was accepted (docs/decisions/0094-durable-stamps.md).
 *
 * A disk's stamp counts the writes of its file `origin`. Heartbeats report it once it is durable, so
 * only a copy can return with a lower one. The controllers exchange the stamps, and each stores them
 * in its own directory. On the loop's thread. */
#pragma once

#include "base/metrics.h"
#include "controller/active/active.h"

/* Of a registered broker. */
void stamps_note_beat(struct controller *c, uint32_t broker, const Weir__BrokerBeat *beat);

/* The archive's stamp is the index of the newest state in a line. Only the last line is remembered;
 * the others have 0. */
void stamps_note_archive(struct controller *c, uint64_t line, uint64_t index);
uint64_t stamps_of_archive(const struct controller *c, uint64_t line);

/* StateHash.stamps. The caller frees them. NULL and none: out of memory. */
uint64_t *stamps_export(const struct controller *c, size_t *out_count);
/* Keeps the newer knowledge of each disk. */
void stamps_import(struct controller *c, const uint64_t *words, size_t count);

/* Reads the file; blocks. A damaged one is logged and ignored. */
void stamps_load(struct controller *c);
/* Forgets removed disks, and writes any change in the background. Call it regularly. */
void stamps_save(struct controller *c);
/* Blocks until all changes are written, or that has failed. */
void stamps_close(struct controller *c);

/* True: a disk was displaced by an older copy of itself, and the call was answered. */
bool stamps_reject_displaced(struct controller *c, struct session_call *call,
                             const Weir__RegisterBroker *in,
                             const Weir__CmdRegisterBroker *command);
/* The last check of a registration. True: a disk has gone back in time, and the call was answered. */
bool stamps_reject(struct controller *c, struct session_call *call, const Weir__RegisterBroker *in,
                   const Weir__CmdRegisterBroker *command);

/* A displaced disk is reported until it is accepted, or acknowledged as "disks/broker-N". */
void stamps_write_metrics(const struct controller *c, struct metrics *m);
/* A broker that has one; 0: none has. */
uint32_t stamps_displaced_broker(const struct controller *c);
/* False: `id` names no broker with a displaced disk. Otherwise it answers the call when
 * the acknowledgement is stored, or with an error and no change. */
bool stamps_acknowledge(struct controller *c, struct session_call *call, const char *id);
