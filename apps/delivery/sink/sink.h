/* Writes to targets: objects, whole or not at all (the same name again replaces the object), and
 * records where there are no objects. One sink for each thread: it keeps its connections open.
 * Blocks. */
#pragma once

#include <stdatomic.h>

#include "apps/delivery/record/record.h"
#include "apps/delivery/sink/guard.h"
#include "apps/delivery/sink/parcel.h"
#include "base/arena.h"
#include "lib/delivery/spec/target.h"

struct object {
    const char *bucket;
    struct bytes key, body;
    const char *encoding;      /* NULL: none */
    const char *range;         /* whose records these are, for people; NULL: not told */
    const char *kms_key;       /* the store is to encrypt it with this (SSE-KMS); NULL or "": no */
    const char *storage_class; /* NULL or "": the store's default */
};

struct sink_range {
    uint64_t from, size;
};

struct sink_listing {
    const char *bucket, *prefix;
    /* In place of objects, what their keys have up to the first slash after the prefix, which then
     * is empty or ends with a slash. */
    bool only_folders;
    /* Anything but OK ends the listing, which returns it. It may use the sink. */
    enum status (*visit)(void *context, const char *key, uint64_t bytes);
    void *context;
};

struct sink;

/* `stop`: a request under way ends when it becomes true. Both are borrowed. NULL: out of memory. */
struct sink *sink_new(const struct guard *guard, const atomic_bool *stop);
void sink_free(struct sink *sink);

/* OK: it is there, durably, as far as the target promises that. All others may have written it, or
 * may still do so; with a sentence for whoever has to mend it:
 * DENIED, NOT_FOUND (the bucket), VALIDATION (the name), UNAVAILABLE, INVALID, DISK_FULL, IO,
 * UNCERTAIN (a file is there, and not synced), CANCELLED, NO_MEMORY. */
NODISCARD enum status sink_put(struct sink *sink, const struct target *target,
                               const struct object *object, struct error *error);

/* What is known of the object after the last sink_put() has failed. */
enum sink_failure {
    SINK_NOT_SENT,   /* no request has reached the target */
    SINK_IMPOSSIBLE, /* the target cannot have it: there is no such bucket, or no such name */
    SINK_REJECTED,   /* its only request was rejected, and a request that is late would be, too */
    SINK_REJECTED_LAST, /* the same of the last request; an earlier one may have stored it */
    SINK_UNKNOWN,
};
enum sink_failure sink_last_failure(const struct sink *sink);
/* True: the target says that it has no object of this name. False: it has one, or does not say. */
bool sink_lacks(struct sink *sink, const struct target *target, const struct object *object);
/* Writes it and removes it, with the folders that it has needed. As sink_put(). */
NODISCARD enum status sink_try_object(struct sink *sink, const struct target *target,
                                      const struct object *object, struct error *error);
/* Removes it; what is not there is removed. */
NODISCARD enum status sink_delete(struct sink *sink, const struct target *target,
                                  const struct object *object, struct error *error);
/* Appends its body. As sink_put(). */
NODISCARD enum status sink_get(struct sink *sink, const struct target *target,
                               const struct object *object, struct buf *out, struct error *error);
/* Appends up to `size` bytes from `from` on: fewer only at its end. `size` is above 0. NOT_FOUND: the
 * object is not there, though its bucket is. Else as sink_put(). */
NODISCARD enum status sink_get_range(struct sink *sink, const struct target *target,
                                     const struct object *object, struct sink_range range,
                                     struct buf *out, struct error *error);
/* Visits the keys in no order, with little memory however many there are. As sink_put(). */
NODISCARD enum status sink_each(struct sink *sink, const struct target *target,
                                const struct sink_listing *listing, struct error *error);
/* Appends the keys that begin with `prefix`, each with a zero behind it, in no order. */
NODISCARD enum status sink_list(struct sink *sink, const struct target *target, const char *bucket,
                                const char *prefix, struct buf *out, struct error *error);

/* Sends pending records from parcel->first on, as many as the target takes at a time; the receipt
 * says which need not be sent again, whatever the status. OK: there is at least one such record.
 * TOO_LARGE: fewer at a time may do. VALIDATION: Redshift rejects some row, and does not say which.
 * Others as sink_put(); NOT_FOUND is an index or a table, too. */
NODISCARD enum status sink_send(struct sink *sink, const struct target *target,
                                const struct parcel *parcel, struct receipt *receipt,
                                struct error *error);
/* When a receipt is open, and what was refused is kept. */
NODISCARD enum status sink_commit(struct sink *sink, const struct target *target,
                                  struct error *error);
/* Instead of that: none of its rows is stored. */
void sink_rollback(struct sink *sink);

/* Finishes the event and invokes a function with it. OK: see event_read_response() for `ids` and
 * `failed`. After any other status the whole batch has failed. */
NODISCARD enum status sink_invoke(struct sink *sink, const struct target *target,
                                  struct lambda_event *event, const char *const *ids, bool *failed,
                                  struct error *error);

/* What a function says of each record that it was sent. */
enum verdict_kind { VERDICT_MISSING, VERDICT_OK, VERDICT_DROPPED, VERDICT_FAILED };
struct verdict {
    enum verdict_kind kind;
    const char
        *no_keys; /* why it has no partition keys, though all else is well; NULL: it may have */
    const char *code, *why; /* of VERDICT_FAILED, when the response was malformed; else NULL */
    struct bytes data;
    struct record_keys keys;
};
struct verdicts {
    struct verdict *list; /* of records from parcel->first on */
    size_t count;
    struct arena arena;
};
void verdicts_release(struct verdicts *verdicts);
/* *out is empty before. As sink_send(). */
NODISCARD enum status sink_ask(struct sink *sink, const struct target *target,
                               const struct parcel *parcel, struct verdicts *out,
                               struct error *error);

/* Whether a target without objects answers, and could take records of this definition, as far as
 * that shows without storing one. As sink_put(). */
NODISCARD enum status sink_try(struct sink *sink, const struct target *target,
                               const struct spec *spec, const struct columns *columns,
                               struct error *error);

/* How long the last answer asks us to wait before we try again; 0: it does not say. */
uint64_t sink_retry_after_ms(const struct sink *sink);
