/* Makes records readable for people: a key or a value behind a schema registry's header becomes JSON.
 * One thread at a time, which may block. */
#pragma once

#include <weir/details.h>

#include "base/bytes.h"

struct registry;

/* A record as it is stored, and as people see it. Everything is borrowed. */
struct shown_record {
    const struct weir_read_record *stored;
    const struct weir_record_details *details; /* may be NULL */
    struct weir_read_record readable; /* `stored`, with JSON in place of what was decoded */
    bool is_data_decoded, is_key_decoded;
    /* Why a framed value or key was left as it is, as a sentence without a capital; NULL: none was. */
    const char *problem;
    bool may_decode_later; /* the problem is the registry's, and not the record's */
};

/* Set the first members in a zeroed struct. Nothing is requested before the first framed record. */
struct decoder {
    struct weir_client *client;
    uint32_t wait_ms;          /* for a schema */
    const char *registry_name; /* NULL: the only registry that the user may describe */
    bool decodes_keys;

    bool has_looked; /* for that registry */
    struct registry *registry;
    uint64_t
        hurry_until_ms; /* steady: a schema has not come in time, so no record waits until then */
    struct buf data, key;
    char problem[2 * sizeof(struct error)];
};

/* The record without any decoding. */
struct shown_record shown_as_stored(const struct weir_read_record *record,
                                    const struct weir_record_details *details);
/* The result is valid until the next call. */
struct shown_record decoder_show(struct decoder *decoder, const struct weir_read_record *record,
                                 const struct weir_record_details *details);
/* Whether `name` is the record's key in any form: its partition key, the decoded key, the key that
 * Kafka's producer sent, or the bytes of that as in "0x00ff". */
bool shown_has_key(const struct shown_record *shown, struct bytes name);
/* Before its client is closed. */
void decoder_release(struct decoder *decoder);
