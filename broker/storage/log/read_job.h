/* What reads (read.c) and seeks (seek.c) share. A thread gets everything it needs in the job and in its
 * open segment; what comes back is checked against the log as it is by then. */
#pragma once

#include "broker/storage/log/private.h"

struct read_job {
    struct keyed_task on;
    struct list link; /* store.reads */
    struct store *store;
    struct shard_log *log; /* NULL: deleted since. Not the reader's */
    struct log_read *read; /* one of these */
    struct log_seek *seek;
    uint64_t cuts;
    uint32_t tries; /* repairs that it has waited for */
    /* For the reader. */
    struct open_segment *open; /* NULL: it needs no file */
    uint64_t shard, segment_base, start, limit, offset, end;
    enum log_key key; /* of a seek, which is to reach `value` */
    uint64_t value;
    size_t max_bytes;
    uint64_t enough;        /* no batch is wanted that begins here or later */
    uint64_t front_bytes;   /* so many were not indexed in memory; 0: `start` is known */
    bool takes_front;       /* their index is to stay in memory */
    bool whole;             /* the segment ends where the next begins: nothing may be missing */
    bool is_after_hole;     /* known damage may lie between `start` and `offset` */
    struct log_point point; /* before `start`; end 0: unknown */
    /* Results. */
    uint64_t reach; /* `limit`, or less: as far as the open file is known */
    bool continues; /* it began where another read had ended */
    struct segment_index front;
    enum status status;
    struct buf data;
    uint64_t first_base, next, next_at, last_at;
    struct log_point last, before_last;
};

static inline struct read_job *read_job_of(struct task *task)
{
    return CONTAINER_OF(task, struct read_job, on.task);
}

/* Where a scan may begin that the index in memory knows nothing of. */
void read_job_find_start(struct read_job *job);
void read_job_scan_from(struct read_job *job, struct segment_scan *scan, uint64_t start);
/* Runs `step` on the segment's file. What it cannot find in a file that was opened earlier may have
 * been written or repaired since, so it then tries once more with the file as it is now. */
void read_job_run(struct read_job *job,
                  enum status (*step)(struct read_job *job, struct segment_scan *scan));
/* Fills in the file, and where in it to begin. NO_MEMORY. */
NODISCARD enum status read_job_aim(struct read_job *job, struct segment *segment,
                                   const struct index_entry *entry, bool sealed);
/* The job is back from its thread. The index that it has read stays, as if there had been no start. */
void read_job_leave(struct read_job *job);
void read_job_submit(struct read_job *job);
void read_job_do_nothing(struct task *task);
