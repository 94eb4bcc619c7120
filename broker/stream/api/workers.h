/* The archive's workers that have attached to a group, and the calls to them
 * (docs/internals/archive.md, A12 to A15). Private. */
#pragma once

#include "base/list.h"
#include "proto/net/net.h"
#include "proto/schema/archive.pb-c.h"

enum {
    WORKERS_MAX = 256,
    WORKERS_READS_MAX = 64,    /* under way; the next one gets BUSY */
    WORKERS_TIMEOUT_MS = 4000, /* half of what a Kinesis request may take: another can be asked */
    WORKERS_AVOID_MS = 30000,  /* after a timeout, others are preferred for so long */
};

struct workers {
    struct net_loop *loop;
    struct list attached, reading;
    uint32_t attached_count, reading_count;
    uint32_t background_count; /* of those reading */
    uint64_t reads, failures;  /* since the start */
    bool is_closing;
};

/* One ARCHIVE_READ for a reader's call. It is the first member of a block from malloc(), which is
 * freed here. One that begins without a call is in the background: a failure just ends it. */
struct worker_read {
    struct session_call *call; /* NULL once it is answered */
    /* The worker has replied, and `call` still waits: OK means that it was answered, or that
     * somebody else will do that. On an error *error says what is wrong with the reply. */
    enum status (*on_reply)(struct worker_read *read, const Weir__ArchiveReadReply *reply,
                            struct bytes batches, struct error *error);
    /* Of one in the background: it has ended without a reply that was taken. May be NULL. */
    void (*on_failure)(struct worker_read *read, enum status status, const char *why);

    /* Private. */
    struct workers *workers;
    struct list node;
    struct session_request request;
    uint64_t worker_hash;
    bool is_seek, is_background;
};

void workers_init(struct workers *workers, struct net_loop *loop);
/* Answers all calls. The struct must live until the loop's sessions are closed. */
void workers_close(struct workers *workers);

/* ARCHIVE_ATTACH. */
void workers_attach(struct workers *workers, struct session_call *call);

/* Asks the shard's worker, and takes `read`. Unless on_reply takes a reply, the call is answered
 * here: EXPIRED only if a worker says so of a read, else UNAVAILABLE or BUSY (A14). */
void workers_ask(struct workers *workers, struct worker_read *read,
                 const Weir__ArchiveRead *message);
