/* The log of the schedule (schedule/schedule.h), in internal streams of one shard.
 *
 * Each stream is a generation. It begins with the whole schedule, and is replaced when it has
 * grown, so a worker that starts reads a bounded amount. The coordinator creates the next stream,
 * then ends the present one. Whoever finds a stream without a schedule completes that change.
 *
 * All functions block. One thread uses a log; it changes the schedule only while it holds `lock`. */
#pragma once

#include <pthread.h>

#include <weir/weir.h>

#include "apps/analytics/schedule/schedule.h"

#define LOG_STREAM_PREFIX "_weir_sql_tasks_"

struct schedule_log {
    struct weir_client *client;
    uint64_t author;
    pthread_mutex_t *lock;
    /* Others may read these under the lock: */
    struct schedule schedule;
    uint32_t generation; /* of `schedule`; 0: none was read */
    uint64_t bytes;      /* of that generation's entries, with some overhead for each record */
    uint32_t rollbacks;  /* how often the log has been found rolled back */
    /* Private: */
    struct weir_reader *reader;
    struct weir_producer *producer;
    uint64_t next_offset, newest_ms;
    uint64_t known_end, known_ms; /* those two of an earlier reading of this generation */
};

/* Applies what has arrived, waiting up to `wait_ms` for it. Opens the log, and creates it, if need
 * be. After an error, call it again. */
enum weir_status log_read(struct schedule_log *log, uint32_t wait_ms, struct weir_error *error);
/* After log_read() was OK. OK: the record was applied, or came behind the generation's end. */
enum weir_status log_append(struct schedule_log *log, struct bytes record,
                            struct weir_error *error);
void log_close(struct schedule_log *log); /* the schedule stays */

/* Any thread. OK also if it exists. */
enum weir_status log_create(struct weir_client *client, uint32_t generation,
                            struct weir_error *error);
/* The number that follows `prefix` in a stream's name; 0: the name has another form. */
uint32_t stream_number(const char *name, const char *prefix);
