/* A log of lines that must not be lost easily, nor be waited for: a thread of its own writes them.
 *
 * DIRECTORY/audit/audit.log, and behind it audit.1.log and so on, the oldest last. Refusals take at
 * most a quarter of each file. Further ones go to refused.log, which rotates by itself, so a flood of
 * them cannot push the other lines out. What cannot be written in time is said in the process's log,
 * and by a line of its own.
 *
 * All functions but audit_write() belong to the loop's thread. */
#pragma once

#include "proto/net/net.h"

enum {
    AUDIT_BYTES = 64 * 1024 * 1024,
    AUDIT_BYTES_MIN = 1024 * 1024,
    AUDIT_FILES = 4, /* then the oldest goes */
    AUDIT_WAITING_BYTES = 4 * 1024 * 1024,
    AUDIT_ANSWER_BYTES = 8 * 1024 * 1024, /* the newest lines that a question gets */
};

/* Rows of a table, as PROCESS_CONFIG_KEYS; its struct has uint64_t audit_bytes and bool audit_stdout. */
#define AUDIT_CONFIG_KEYS                                                                                   \
    KEY("audit-bytes", CONFIG_BYTES, audit_bytes, "64MiB",                                                  \
        "size of this process's audit log, at least 1MiB; a flood of refusals takes up to a quarter more"), \
        KEY("audit-stdout", CONFIG_BOOL, audit_stdout, "false",                                             \
            "also write each audit record to standard output, as a line of JSON")

struct audit_options {
    uint64_t bytes; /* of audit.log and its predecessors together; 0: AUDIT_BYTES */
    bool to_stdout;
};

struct audit;
struct metrics;

/* INVALID, IO, NO_MEMORY with a sentence. */
NODISCARD enum status audit_open(const char *directory, struct audit_options options,
                                 struct net_loop *loop, struct audit **out, struct error *error);
/* Writes what waits, and answers who waits. While the loop still runs; NULL is fine. */
void audit_close(struct audit *audit);
/* NULL is fine. */
void audit_write_metrics(struct audit *audit, struct metrics *m);

/* `line`: without its end. */
void audit_write(struct audit *audit, struct bytes line);

/* The call AUDIT_LOG: answers it later. */
void audit_called(struct audit *audit, const char *process, struct session_call *call);
