/* The SQS API: what its files share.
 *
 * This is a thin surface. It decodes requests, checks permissions and speaks SQS's errors. Messages
 * go through the front (broker/queue/router), queues are read from the catalog
 * (broker/queue/catalog), and changes go to the active controller. The loop's thread only. */
#pragma once

#include "broker/gateway/messaging.h"
#include "broker/gateway/service.h"
#include "broker/queue/catalog/catalog.h"
#include "broker/queue/router/front.h"
#include "lib/aws/message_names.h"

enum { SQS_BATCH_MAX = 10, SQS_VISIBILITY_MAX_S = FRONT_VISIBILITY_MS_MAX / 1000 };

/* It lives in the arena of its gateway request, and ends with the response. */
struct sqs_request {
    struct gateway_request *r;
    struct arena *arena;
    const struct value *input;
    char name[SQS_NAME_MAX + 1]; /* of its queue; empty if that cannot be one of ours */
    const Weir__QueueRow *row;   /* valid until the handler returns */
    uint64_t queue;              /* the id of its row */
    void *state;                 /* the handler's */

    /* calls.c */
    void (*on_front_reply)(struct sqs_request *q, const void *reply);
    Weir__QueueControl *control;
    void (*on_control_reply)(struct sqs_request *q, const Weir__QueueControlReply *reply);
};

/* The handlers. The caller has permission, and the input has its required members. `row` is the
 * request's queue, borrowed for the call; only ListQueues and CreateQueue may get NULL. */
#define OPERATION(name, handler, ...) \
    void sqs_##handler(struct sqs_request *q, const Weir__QueueRow *row);
#include "broker/gateway/sqs/api.def"

/* Unless they say otherwise, the functions below that return false or NULL have rejected or
 * restarted the request, which must not be touched afterwards. */

/* ---- sqs.c ---- */

/* `output` may be NULL. */
void sqs_respond(struct sqs_request *q, const struct value *output);
/* These never reject: as sqs_name_in_arn(), and its inverse. */
struct bytes sqs_read_arn(const struct sqs_request *q, struct bytes arn);
const char *sqs_arn(struct sqs_request *q, const char *name);

/* ---- errors.c ---- */

enum sqs_error {
    SQS_OK,
#define ERROR(id, shape, code, http) SQS_##id,
#include "broker/gateway/sqs/errors.def"
};

struct aws_fault sqs_fault(enum sqs_error error, struct bytes text);
enum sqs_error sqs_error_of(enum status status);
void sqs_reject(struct sqs_request *q, enum sqs_error error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* `text` may be NULL. */
void sqs_reject_status(struct sqs_request *q, enum status status, const char *text);
void sqs_reject_missing(struct sqs_request *q, const char *parameter);
/* Whether a parameter of the request is absent or in range. */
bool sqs_check_range(struct sqs_request *q, const char *parameter, int64_t min, int64_t max);

/* ---- calls.c: a call that fails rejects the request; `on_reply` NULL responds without output ---- */

/* `request` is in the arena, and so is the reply. */
void sqs_call_front(struct sqs_request *q, enum rpc_method method, ProtobufCMessage *request,
                    void (*on_reply)(struct sqs_request *q, const void *reply));
/* The reply is a QueueLookReply with counts. */
void sqs_count_messages(struct sqs_request *q,
                        void (*on_reply)(struct sqs_request *q, const void *reply));
/* Sets q->control to a change of the request's queue, with empty settings. */
bool sqs_begin_control(struct sqs_request *q, Weir__QueueControl__Action action);
void sqs_call_control(struct sqs_request *q,
                      void (*on_reply)(struct sqs_request *q,
                                       const Weir__QueueControlReply *reply));

/* ---- attributes.c ---- */

/* Puts the request's Attributes into q->control. */
bool sqs_read_attributes(struct sqs_request *q);

/* ---- batch.c: an operation on one message is a batch of one, with another response ---- */

struct sqs_entry {
    const struct value *input;
    struct value *output; /* NULL: it has none */
    enum sqs_error error;
    struct bytes error_text;
};

struct sqs_batch {
    bool is_single;
    uint32_t count;
    struct sqs_entry entries[SQS_BATCH_MAX];
};

bool sqs_batch_read(struct sqs_request *q, bool is_single, struct sqs_batch *out);
/* Fails one entry, not the request. Returns false. */
bool sqs_entry_fail(struct sqs_request *q, struct sqs_entry *entry, enum sqs_error error,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));
void sqs_batch_respond(struct sqs_request *q, const struct sqs_batch *batch);

/* ---- tasks.c ---- */

/* The name of the queue in a TaskHandle; empty if it is none. Never rejects. */
struct bytes sqs_name_in_task_handle(struct bytes handle);

/* ---- queues.c ---- */
