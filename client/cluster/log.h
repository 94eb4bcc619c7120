/* Messages for the callback of weir_set_log(). Without one they are dropped, also in our own servers,
 * which log the errors that the library returns. Any thread. */
#pragma once

#include "base/trace.h"
#include "proto/net/net.h"

void client_log(enum trace_level level, const char *part, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* `is_failing` belongs to the peer: of its failures in a row, only the first is a warning. */
void client_log_opened(const struct session *session, bool *is_failing);
void client_log_closed(const struct session *session, const char *peer_role,
                       const struct error *why, bool *is_failing);

/* Before the first handle opens; and in a forked child. */
void client_log_init(void);
void client_log_after_fork(void);
