/* What a broker remembers of the metadata across restarts: its origin and version, by which
 * controllers with other or older directories are recognized, and the controllers' addresses.
 *
 * Every disk has the file `origin`: a CRC-32C (u32, little-endian) and a packed SeenMetadata. A
 * damaged one is replaced by another disk's. Releases up to 1.0 ignore it.
 *
 * One home thread, that of the link to the controllers. */
#pragma once

#include <uv.h>

#include "broker/storage/disks/disks.h"
#include "proto/net/net.h"
#include "proto/route/route.h"
#include "proto/schema/origin.h"

enum { SEEN_CONTROLLERS_MAX = 9, SEEN_FILE_BYTES = 4096 };

struct seen {
    struct origin origin;
    uint64_t version;
    uint32_t highest_stream; /* ID on the disks at the start, or in the metadata since */
    struct seen_controller {
        char host[HOST_BYTES];
        uint16_t port;
    } controller[SEEN_CONTROLLERS_MAX];
    uint32_t controller_count;

    /* Private. */
    struct net_loop *loop;
    struct disks *disks;
    bool was_registered;
    bool is_reporting;  /* heartbeats go to an active controller; set by the owner */
    struct seen_write { /* one for each disk, so that a hanging one holds up no other */
        struct net_loop *loop;
        bool is_dirty, is_writing, is_failing;
        struct error failure; /* while is_failing, or the write hangs */
        uint64_t begun_ms, not_before_ms;
        uint64_t synced;             /* of its disk, when the last write began */
        uint64_t final_stamp;        /* that seen_finish() waits for; or 0 */
        uint64_t *stamp, next_stamp; /* of its disk, and of the file that is being written */
        /* Another thread's, while is_writing. */
        uv_work_t work;
        const char *dir;
        uint8_t file[SEEN_FILE_BYTES];
        size_t size;
        enum status status;
    } write[DISKS_MAX];
};

/* Reads all disks; blocks. WRONG_CLUSTER: two of them have different origins. INVALID: a file is
 * damaged, and no disk has a sound one. UNSUPPORTED: one has a newer format. */
NODISCARD enum status seen_open(struct seen *seen, struct net_loop *loop, struct disks *disks,
                                struct error *error);
/* `route` has taken an update from the active controller, which has registered this broker. */
void seen_note(struct seen *seen, const struct route *route, const Weir__MetadataUpdate *update);
/* Writes changes in the background. Call it regularly: most of them wait for up to 2 s. */
void seen_flush(struct seen *seen);
/* Before a stop: raises each disk's stamp at once. Call it until it returns true. */
bool seen_finish(struct seen *seen);
/* Why the file cannot be written to a disk that is in service, or NULL. Borrowed for this turn. */
char *seen_failure(struct seen *seen);
