/* What the queue commands share. */
#pragma once

#include "apps/cli/common/program.h"

#define QUEUE_DELAY_MS_MAX      (UINT64_C(365) * 24 * 3600 * 1000)
#define QUEUE_VISIBILITY_MS_MAX (UINT64_C(12) * 3600 * 1000)

struct queue_total {
    struct weir_queue_counts counts;
    bool is_upper_bound; /* of `visible` */
    bool is_estimate;
};

#define QUEUE_REDRIVE_FAILURE "a message has no source queue, or its destination does not exist"

/* The durations whose shortening deletes messages. The list ends with a NULL name. */
extern const struct queue_loss {
    const char *name, *what;
    uint32_t bit;
    size_t offset; /* of its seconds in struct weir_queue_settings */
} queue_losses[];

/* ---- admin.c: these return the exit code ---- */

/* `out` may be NULL. */
int queue_admin(const struct program *program, const struct weir_queue_request *request,
                struct weir_queues **out);
int queue_get(const struct program *program, const char *name, struct weir_queues **out);
int queue_count(const struct program *program, const char *name, struct queue_total *out);
/* With --json, prints {"queue": NAME, KEY: VALUE}; without a key, only the name. */
int queue_print_outcome(const struct program *program, const char *name, const char *key,
                        uint64_t value);

/* The options of `queue create` and `queue update`, for the queue of this name. */
struct values;
void queue_read_settings(struct values *values, const char *name, struct weir_queue_settings *out);

/* ---- print.c ---- */

/* "in-flight"; "" for WEIR_MESSAGE_ANY and for unknown states. */
const char *queue_state_name(enum weir_message_state state);
const char *queue_kind_name(enum weir_queue_kind kind);
/* These three add fields to an open object. */
void queue_json_leader(struct json *json, uint32_t broker);
void queue_json_settings(struct json *json, const struct weir_queue *queue);
void queue_json_counts(struct json *json, const struct weir_queue_counts *counts);
/* Writes a line to stdout: the body, or with --json the whole message. False if that fails. */
bool queue_print_message(const struct program *program, const struct weir_queue_message *message);
/* One line of a description. */
void queue_print_field(const char *name, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- send.c ---- */

enum {
    QUEUE_ID_BYTES = 130
}; /* one more than a valid group or deduplication ID, so that none is cut */

/* A prefix for deduplication IDs that no other run has. */
void queue_unique_prefix(char out[QUEUE_ID_BYTES]);
