/* The recent past of a broker's metrics, for CloudWatch's read calls and the console.
 *
 * A series has count, sum, minimum and maximum of its samples for each minute of the last three
 * hours, and for each quarter of an hour of the last day. Minutes without samples take no memory.
 * Each broker records only what it has served itself, in memory; a reader asks all brokers by the
 * method HISTORY and adds up their replies.
 *
 * No I/O, no clock. One home thread. */
#pragma once

#include "base/arena.h"
#include "proto/schema/history.pb-c.h"

enum {
    HISTORY_MINUTE_MS = 60 * 1000,
    HISTORY_FINE_MINUTES = 3 * 60, /* so far back, every minute is kept */
    HISTORY_COARSE_STEP = 15,      /* minutes in a point before that */
    HISTORY_MINUTES = 24 * 60,
    HISTORY_QUERIES_MAX = 500, /* of one GetHistory */
    HISTORY_BYTES = 64 * 1024 * 1024,
};

enum history_metric {
#define METRIC(id, scope, name, unit) HISTORY_##id,
#include "broker/stream/history/metrics.def"
    HISTORY_METRICS
};

enum history_scope {
    HISTORY_OF_STREAM,
    HISTORY_OF_CONSUMER,
    HISTORY_OF_SHARD,
    HISTORY_OF_TRAFFIC,
    HISTORY_OF_QUEUE,
    HISTORY_OF_TOPIC
};

extern const struct history_definition {
    enum history_scope scope;
    const char *name, *unit; /* in CloudWatch */
} history_definitions[HISTORY_METRICS];

/* What a sample is about. */
struct history_subject {
    uint64_t resource; /* the id of a stream, queue or topic; 0: the sum of all streams */
    uint64_t detail;   /* 0, a shard's number, a consumer's created_s, or a topic's stream */
};

struct history;

/* Times are the cluster's, in Unix milliseconds. Samples that would take the series beyond
 * `bytes_max` are dropped, and replies report that. Queues and topics have as much again, so that
 * they cannot crowd out streams. NULL when out of memory. */
struct history *history_new(size_t bytes_max, uint64_t now_ms);
void history_free(struct history *history); /* NULL is fine */
/* Keeps only so many minutes, from 1 to HISTORY_MINUTES. Replies report that older ones are missing. */
void history_keep(struct history *history, uint32_t minutes);

/* Once a second: sets the time of the next samples, and compacts some of the series. */
void history_tick(struct history *history, uint64_t now_ms);
/* How often the time has jumped between two ticks: the clock was set, or the process stood still. */
uint64_t history_jumps(const struct history *history);

/* Adds a sample. Allocates at most once a minute for a series. `history` may be NULL. */
void history_record(struct history *history, struct history_subject subject,
                    enum history_metric metric, uint64_t value);

/* Replaces the samples of this minute: a gauge has one a minute. */
void history_set(struct history *history, struct history_subject subject,
                 enum history_metric metric, uint64_t value);
/* Adds a 0 unless this minute has a sample. Once half of the memory is used, both store a 0 only after
 * another value: idle queues must leave room for busy ones. */
void history_touch(struct history *history, struct history_subject subject,
                   enum history_metric metric);

struct history_backlog {
    uint64_t visible, in_flight, delayed;
    uint64_t oldest_ms; /* when the oldest message was sent; 0: there is none */
    bool is_inexact;    /* an upper bound or an estimate; it cannot be held */
};

/* Sets a queue's gauges for this minute, and touches its counters. */
void history_set_backlog(struct history *history, uint64_t queue,
                         const struct history_backlog *backlog);
/* As if history_set_backlog() were called at every tick, at no further cost in time or memory, until
 * it is really called, or history_end_hold(), or the time jumps. False: not now, because this minute
 * has a sample already or there is no room. */
bool history_hold_backlog(struct history *history, uint64_t queue,
                          const struct history_backlog *backlog);
void history_end_hold(struct history *history, uint64_t queue);
/* Ends it some seconds ago, since another broker may have sampled the queue meanwhile. */
void history_revoke_hold(struct history *history, uint64_t queue);

/* Answers a request, in the arena. A point counts for the period in which it begins.
 * INVALID: too many queries, or a period of 0. NO_MEMORY. */
NODISCARD enum status history_read(const struct history *history, const Weir__GetHistory *request,
                                   struct arena *arena, Weir__History *out);

/* Adds another reply to the same request to `to`, whose lists are then in the arena.
 * INVALID: they do not match. NO_MEMORY. */
NODISCARD enum status history_merge(Weir__History *to, const Weir__History *from,
                                    struct arena *arena);

/* The memory of all series. */
size_t history_bytes(const struct history *history);
