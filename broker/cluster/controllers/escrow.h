/* Stores the controllers' escrow (proto/schema/escrow.proto) on one disk, or the next if that fails,
 * and gives it back after a restore.
 * A poll is always under way, also while earlier pages are being written.
 *
 * Private; the loop's thread, and one of libuv's pool for writing. */
#pragma once

#include <uv.h>

#include "base/disk_set.h"
#include "broker/cluster/controllers/escrow_file.h"
#include "proto/net/net.h"

enum { ESCROW_UNWRITTEN_MAX = 32 };

struct escrow {
    struct controllers *controllers;
    struct session_request poll;
    struct session *polled; /* NULL: no poll is under way */
    bool is_poll_outdated, is_poll_cancelled;
    uint64_t not_before_ms;
    Weir__EscrowPosition position; /* feed 0: a new copy has to begin */
    Weir__EscrowReply__Wanted wanted;
    uint64_t read_offset;

    struct escrow_file file;
    Weir__EscrowReply *unwritten[ESCROW_UNWRITTEN_MAX]; /* the first is being written */
    size_t unwritten_count;
    bool has_failed;      /* pages are dropped until a new copy begins */
    uint32_t disk;        /* the index of file.target */
    uint32_t failures;    /* since the last durable head */
    struct error failure; /* the last one */
    struct escrow_write {
        const char *outdated[DISKS_MAX]; /* directories whose copies a new one replaces */
        uv_work_t work;
        struct escrow_file file;
        const Weir__EscrowPage *page;
        int error;
    } write;
};

/* Blocks. Nothing is left to release when the loop has ended. */
void escrow_open(struct escrow *escrow, struct controllers *controllers);
/* At each heartbeat. */
void escrow_poll(struct escrow *escrow);
