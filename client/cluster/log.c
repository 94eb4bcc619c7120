#include "client/cluster/log.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include <weir/client.h>

#include "proto/net/act_as.h"

enum { NOT_SET = -1, TEXT_BYTES = 512 };

_Static_assert((int)WEIR_LOG_ERROR == (int)TRACE_ERROR && (int)WEIR_LOG_DEBUG == (int)TRACE_DEBUG,
               "the levels have the same numbers");

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* held during the callback */
static weir_log_fn *callback;
static void *callback_context;
static atomic_int max_level = NOT_SET;

static void forward(enum trace_level level, const char *part, const char *text)
{
    (void)pthread_mutex_lock(&lock);
    if (callback != NULL && (int)level <= max_level) {
        callback((enum weir_log_level)level, part, text, callback_context);
    }
    (void)pthread_mutex_unlock(&lock);
}

void weir_set_log(enum weir_log_level level, weir_log_fn *log, void *context)
{
    (void)pthread_mutex_lock(&lock);
    callback = log;
    callback_context = context;
    max_level = (int)level;
    trace_set_sink(forward);
    trace_set_level((enum trace_level)level);
    (void)pthread_mutex_unlock(&lock);
}

/* A server sets its own level after it has opened its first handle. */
void client_log_init(void)
{
    (void)pthread_mutex_lock(&lock);
    if (max_level == NOT_SET) {
        trace_set_level(TRACE_ERROR);
    }
    (void)pthread_mutex_unlock(&lock);
}

void client_log_after_fork(void)
{
    (void)pthread_mutex_init(&lock, NULL);
}

void client_log(enum trace_level level, const char *part, const char *format, ...)
{
    if ((int)level > max_level) {
        return;
    }
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    forward(level, part, text);
}

void client_log_opened(const struct session *session, bool *is_failing)
{
    *is_failing = false;
    client_log(TRACE_INFO, "net", "connected to %s", session_peer(session)->name);
}

void client_log_closed(const struct session *session, const char *peer_role,
                       const struct error *why, bool *is_failing)
{
    const char *name = session_peer(session)->name;
    bool is_planned = why->status == STATUS_CLOSING || session_is_outdated(session);
    client_log(is_planned || *is_failing ? TRACE_DEBUG : TRACE_WARNING, "net",
               "no connection to %s: %s", name[0] != '\0' ? name : peer_role, why->text);
    *is_failing = !is_planned;
}
