/* What is found or counted without reading all rows. Thread, failures and visitors as in db.h. */
#pragma once

#include "controller/state/db/db.h"

/* By rising id. */
void db_stream_each_in_state(struct db *db, enum db_stream_state state,
                             void (*visit)(const struct db_stream *stream, void *context),
                             void *context);
uint32_t db_streams_on_demand(struct db *db);

/* The access keys of two users, and the one with this id; by rising id. */
void db_key_each_of(struct db *db, const char *const users[2], const char *id,
                    void (*visit)(const struct db_key *key, void *context), void *context);

/* Shards, users, groups, roles and policies. It reads all pages of an index for each. */
uint64_t db_resource_count(struct db *db);
