/* One way to ask the active controller: a question and where its answer goes. A public call builds
 * both and hands them to admin_ask(). */
#pragma once

#include <weir/admin.h>

#include "base/arena.h"
#include "client/handle/handle.h"

struct admin_job;
typedef void admin_callback(void); /* of any type: `give` knows which */

struct admin_question {
    enum rpc_method method;
    ProtobufCMessage *body; /* copied before admin_ask() returns; a field `request` is filled in */
    bool changes;           /* asked again when an answer is lost, with the same request id */
    const uint8_t *request; /* that id, to go on after a timeout; NULL: a new one */
    const char *stream;     /* checked, and what `then` is about; NULL: none */
    /* Makes the result; NULL: malformed, or out of memory. Without it there is none. */
    void *(*take)(struct bytes reply);
    void (*drop)(void *result);
    /* Calls the callback of an asynchronous call; NULL: it is a weir_done_fn. */
    void (*give)(admin_callback *callback, void *result, const struct weir_error *error,
                 void *context);
    /* Goes on after an OK reply, instead of take(), until admin_finish(). */
    void (*then)(struct admin_job *job, struct bytes reply);
    const struct admin_wait *wait; /* for admin_wait() */
    bool is_cached; /* nobody is asked: `then` gets no reply, once the handle has metadata */
    void *data;     /* for `then` */
};

/* A `give` that passes the result on, which is the callback's from then on. */
#define ADMIN_GIVE(name, callback_fn)                                                        \
    static void name(admin_callback *callback, void *result, const struct weir_error *error, \
                     void *context)                                                          \
    {                                                                                        \
        ((callback_fn *)callback)(result, error, context);                                   \
    }

/* Where the answer goes: to the thread that waits for it, or to a callback. */
struct admin_way {
    uint32_t timeout_ms; /* 0: the default */
    bool waits;
    void *out;                /* the address of a pointer to the result; NULL: it is dropped */
    struct weir_error *error; /* may be NULL */
    admin_callback *callback;
    void *context;
};
#define ADMIN_WAIT(ms, result, why) \
    (&(const struct admin_way){.timeout_ms = (ms), .waits = true, .out = (result), .error = (why)})
#define ADMIN_CALL(ms, function, data) \
    (&(const struct admin_way){        \
        .timeout_ms = (ms), .callback = (admin_callback *)(function), .context = (data)})

/* With a callback: OK says that it will come, from the loop. INVALID for a bad name, NO_MEMORY. */
enum weir_status admin_ask(struct weir_client *client, const struct admin_question *question,
                           const struct admin_way *way);

/* Blocks for a read whose reply is unpacked into an arena. */
struct admin_read {
    enum rpc_method method;
    ProtobufCMessage *body;
    const ProtobufCMessageDescriptor *reply_type;
    struct arena *arena;
    void *reply; /* set on OK */
};
NODISCARD enum weir_status admin_read(struct weir_client *client, struct admin_read *read,
                                      uint32_t timeout_ms, struct weir_error *error);

/* As weir_controllers_backup(), but after each timeout it waits on for the same copy if `goes_on`
 * returns true. Both functions get `context`, on the calling thread. */
struct weir_backup;
NODISCARD enum weir_status admin_backup(struct weir_client *client,
                                        bool (*write)(const void *data, size_t size, void *context),
                                        bool (*goes_on)(void *context), void *context,
                                        uint32_t timeout_ms, struct weir_backup *out,
                                        struct weir_error *error);

/* ---- for `then`: a question that goes on ---- */

/* How to see that a change has happened. */
struct admin_wait {
    uint32_t every_ms;
    bool (*is_settled)(const Weir__StreamInfo *stream); /* NULL: the stream is gone */
    const char *late; /* the error's text when the time is over before */
    /* Makes the result from what was asked for, NULL when out of memory. Without it there is none. */
    void *(*made)(const struct admin_job *job);
};

/* From the mail that brings it to the loop until its end. */
struct admin_job {
    struct net_mail mail;
    struct weir_client *client;
    struct admin_question question; /* its body is ours */
    struct admin_way way;
    struct waiter *waiter; /* when way.waits */
    char stream[STREAM_NAME_MAX + 1];
    uint64_t deadline_ms; /* clock_steady_ms() */
    struct cluster_call call;
    struct stream_find find;
    struct net_timer timer;
    struct cluster_watcher watcher;
    Weir__GetMetadata look;
    bool has_seen_stream; /* in a look */
};

/* As `then`: looks at the stream until the change has happened. */
void admin_wait(struct admin_job *job, struct bytes reply);
/* For struct admin_wait: brokers know of the last change. */
bool admin_is_active(const Weir__StreamInfo *stream);
/* The end of a job: hands over the result, if there is one. */
void admin_finish(struct admin_job *job, enum status status, const char *text, void *result);
/* At least 1. */
uint32_t admin_left_ms(const struct admin_job *job);

/* ---- the cached metadata, and brokers (brokers.c) ---- */

struct broker_call {
    uint32_t broker;
    const ProtobufCMessage *body;
    struct error error; /* status OK: `reply` is set */
    void *reply;        /* in the arena */
    struct broker_calls *all;
    struct session_request request;
    enum { BROKER_UNSENT, BROKER_SENT, BROKER_OVER } state;
};

/* Calls that are each tried once, at the same time. Embedded in their owner, who sets the first part. */
struct broker_calls {
    const char *stream; /* must exist; or NULL */
    /* On the loop: reads the metadata, and adds any number of calls. */
    enum status (*prepare)(struct broker_calls *all, const struct cluster *cluster,
                           const struct route_stream *stream, struct error *error);
    enum rpc_method method;
    const ProtobufCMessageDescriptor *reply_type;
    bool needs_one; /* the first good reply ends the others */
    struct arena *arena;

    struct broker_call *calls;
    size_t count;
    struct admin_job *job;
    bool is_enough;
};
/* For `prepare`, once: room for `count` calls; or the same call to every broker. NO_MEMORY. */
NODISCARD enum status broker_calls_make(struct broker_calls *all, size_t count);
NODISCARD enum status broker_calls_to_all(struct broker_calls *all, const struct cluster *cluster,
                                          const ProtobufCMessage *body);
/* Blocks. OK though calls have failed, unless one was denied. A broker that cannot be connected to is
 * not waited for. */
NODISCARD enum weir_status broker_calls_run(struct weir_client *client, struct broker_calls *all,
                                            uint32_t timeout_ms, struct weir_error *error);

/* describe.c: all but its shards. */
void admin_fill_stream(const struct route *metadata, const struct route_stream *row,
                       struct weir_stream *out);

/* ---- what several files need ---- */

/* protobuf-c has no const; what is packed is not written to. */
static inline char *admin_text(const char *text)
{
    return (char *)(uintptr_t)(text == NULL ? "" : text);
}

/* Between weir_stream.third_copy_ms and StreamAttributes.third_copy_ms, both ways: on the wire 0 is
 * the cluster's, and UINT32_MAX no time at all. */
static inline uint32_t admin_third_copy(uint32_t ms)
{
    return ms == 0 ? UINT32_MAX : ms == UINT32_MAX ? 0 : ms;
}
