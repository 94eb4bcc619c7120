/* A log of lines that must not be lost easily, nor be waited for: a thread of its own writes them.
 *
 * DIRECTORY/audit/audit.log, and behind it audit.1.log and so on, the oldest last. What cannot be
 * written in time is counted, and said in the process's log.
 *
 * All functions but audit_write() belong to the loop's thread. */
#pragma once

#include "proto/net/net.h"

enum {
    AUDIT_FILE_BYTES = 16 * 1024 * 1024,
    AUDIT_FILES = 4, /* then the oldest goes */
    AUDIT_WAITING_BYTES = 1024 * 1024,
    AUDIT_ANSWER_BYTES = 8 * 1024 * 1024, /* the newest lines that a question gets */
};

struct audit;

/* IO, NO_MEMORY with a sentence. */
NODISCARD enum status audit_open(const char *directory, struct net_loop *loop, struct audit **out,
                                 struct error *error);
/* Writes what waits, and answers who waits. While the loop still runs; NULL is fine. */
void audit_close(struct audit *audit);

/* `line`: without its end. */
void audit_write(struct audit *audit, struct bytes line);

/* The call AUDIT_LOG: answers it later. */
void audit_called(struct audit *audit, const char *process, struct session_call *call);
