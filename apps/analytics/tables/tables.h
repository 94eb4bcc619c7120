/* Reference tables that are too large for a definition. Each lies in an internal stream of one shard,
 * as pieces of its file whose partition keys are their numbers. A piece may be there several times.
 * The stream is complete before a definition names it, and its table never changes.
 *
 * All functions block, and run on any thread but the client's. Their errors are those of streams,
 * readers and producers. `timeout_ms` is for each step, not for the whole. */
#pragma once

#include <weir/weir.h>

#include "apps/analytics/definition/definition.h"

enum { TABLE_PIECE_BYTES = 512 * 1024, TABLE_RETENTION_HOURS = 8760 };

/* Makes a stream of a new name, and puts the file there: 1 to TABLE_BYTES_MAX bytes. After an error
 * out->stream may name a stream to be deleted. */
enum weir_status table_stream_put(struct weir_client *client, struct bytes file,
                                  uint32_t timeout_ms, struct stored_table *out,
                                  struct weir_error *error);

/* Asked between reads. True: the call ends with CANCELLED. Zeroed: never. */
struct table_cancel {
    bool (*is_wanted)(void *context);
    void *context;
};

/* Reads the file into `out`, which is empty, and the caller's to release in any case. CORRUPT:
 * pieces are missing or wrong. */
enum weir_status table_stream_get(struct weir_client *client, const struct stored_table *table,
                                  uint32_t timeout_ms, struct table_cancel cancel, struct buf *out,
                                  struct weir_error *error);

/* Streams keep records for a year at most. This puts the pieces again that are older than half of
 * the stream's retention at `now_ms` (Unix). It does not need the table in memory. */
enum weir_status table_stream_renew(struct weir_client *client, const struct stored_table *table,
                                    uint64_t now_ms, uint32_t timeout_ms,
                                    struct table_cancel cancel, struct weir_error *error);

/* The newest body of an application, whose texts lie in the arena. False: there is no such
 * application, no answer, or a body of a newer release. */
bool tables_fetch_body(struct weir_client *client, const char *application, uint32_t timeout_ms,
                       struct arena *arena, struct definition_body *out);
/* The same for the name, version (0: the newest) and id (0: any) of `which`. INVALID, without a text in
 * `error`: it has another id, or such a body. */
enum weir_status tables_fetch_version(struct weir_client *client, struct weir_definition which,
                                      uint32_t timeout_ms, struct arena *arena,
                                      struct definition_body *out, struct weir_error *error);

/* Asked for each application. True: the tables of its earlier versions are needed too. */
struct table_updates {
    bool (*is_unfinished)(void *context, uint64_t application);
    void *context;
};

/* Deletes the streams that no application names: those of commands that failed or were killed on
 * their way. One that is younger than a day at `now_ms` (Unix) may be of a command at work, and
 * stays. In any doubt nothing is deleted, so there is no error. Only for workers: a user may
 * not see all applications. */
void tables_delete_abandoned(struct weir_client *client, uint64_t now_ms, uint32_t timeout_ms,
                             struct table_updates updates);
