/* One API request, on a thread of its own. A handler may block. It adds members to `json`, or fails the
 * call; the reply is sent when it returns. */
#pragma once

#include "apps/cli/data/decoder.h"
#include "apps/console/core/console.h"
#include "apps/console/core/response.h"
#include "apps/console/request/reply.h"
#include "apps/console/request/routes.h"
#include "base/clock.h"
#include "lib/access/access.h"

struct call {
    struct console *console;
    struct collector *collector;
    const struct api_route *route;
    struct user_session *session; /* may be NULL on a public route */
    struct weir_client *client;   /* the session's */
    char source[HTTP_SOURCE_BYTES];
    bool accepts_gzip;
    struct arena arena;
    struct params params;
    /* Shorter while a process is missing, so that pages stay quick then. */
    uint64_t deadline_ms;

    struct decoder decoder; /* of the records that it reads */

    struct json json; /* inside the reply's object */
    uint64_t as_of_ms;
    const char *cookie;      /* to set, or NULL */
    struct weir_error error; /* for call_ok() */
    enum fault_code fault;
    const char *message;
    struct response response;
    bool has_replied;
};

/* Sets the deadline anew. */
void call_renew(struct call *call);
/* What is left for the next request to the cluster; never 0. */
uint32_t call_left_ms(const struct call *call);
/* Nobody wants the result: the client is gone, the session has ended, or the console is stopping. */
bool call_is_cancelled(const struct call *call);

/* Asks the cluster whether the user may do this to KIND/NAME: OK, DENIED, or another error. */
enum weir_status call_may(struct call *call, enum access_rule rule, const char *kind,
                          const char *name);

/* The first failure counts. */
void call_fail(struct call *call, enum fault_code fault, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The functions below fail the call when they return false or NULL. */

/* For the status of a libweir function that was given &call->error. */
static inline bool call_ok(struct call *call, enum weir_status status)
{
    if (status != WEIR_OK) {
        call_fail(call, fault_of_status(status), "%s",
                  call->error.text[0] != '\0' ? call->error.text : weir_status_text(status));
    }
    return status == WEIR_OK;
}

bool call_require(struct call *call, enum access_rule rule, const char *kind, const char *name);
bool call_require_cluster(struct call *call);
/* Saves waiting for a controller while none is active. */
bool call_require_controller(struct call *call);

/* Zeroed; freed with the call. */
void *call_take(struct call *call, size_t count, size_t size);
/* Freed with the call. "" if memory runs out, which fails the reply. */
const char *call_format(struct call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *call_copy(struct call *call, struct bytes text);

/* The stream of the parameter `stream`, for weir_stream_free(). Checks the parameter `shard` too. */
struct weir_stream *call_describe(struct call *call, bool ask_leaders);

static inline void stream_release(struct weir_stream *const *stream)
{
    weir_stream_free(*stream);
}

/* The members of an Envelope. Takes the collector's lock. */
void call_write_envelope(struct call *call, struct json *json);
/* Sends the reply, unless that has happened. The nodes of the parameters are gone afterwards. */
void call_reply(struct call *call);
