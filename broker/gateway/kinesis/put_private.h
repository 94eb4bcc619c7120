/* Between put.c (from a request to its batches) and put_answer.c (what its client is told). */
#pragma once

#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/kinesis/put.h"

struct put {
    struct gateway_request *r;
    struct put_entry *entries;
    struct group *replied; /* batches of this round whose entries are not settled yet */
    struct arena batches;  /* the small ones of this round */
    uint32_t count, calls; /* calls under way */
    bool single, is_retry;
    uint32_t attempt;    /* as struct call_attempt has it */
    uint8_t request[32]; /* HMAC of what makes this request the same as its retries */
    char stream[STREAM_NAME_MAX + 1];
    bool encrypted;
    bool spreads;           /* records go to all shards alike */
    uint32_t hold_ms;       /* until the answer may go */
    const char *quota;      /* why its team has no room; NULL: it has */
    struct seqnum ordering; /* SequenceNumberForOrdering; all zero: none */
};

/* Answers with what became of the entries. */
void put_answer(struct put *put);

/* SequenceNumberForOrdering is none that this stream can have given. */
void put_refuse_ordering(struct gateway_request *r, struct bytes stream);
