/* A client of object stores: S3 servers and directories. An object is written whole or not at all,
 * and the same key again replaces it. One client for each thread: it keeps its connections open.
 * Blocks. */
#pragma once

#include <stdatomic.h>

#include "lib/delivery/spec/target.h"
#include "lib/objects/guard.h"

struct object {
    const char *bucket;
    struct bytes key, body;
    const char *encoding; /* NULL: none */
    const char *range;    /* whose records these are, for people; NULL: not told */
    const char *
        kms_key; /* the store is to encrypt it with this (SSE-KMS); NULL or "": as the target says */
    const char *storage_class; /* NULL or "": the store's default */
    bool must_be_new; /* only in a directory: objects_put() replaces none, and says EXISTS */
    /* Only in a directory: objects_delete() also removes the empty directories that the key names
     * after so many bytes; 0: none. A concurrent put into one of them may fail. */
    size_t prune_from;
    /* Only in a directory; may be NULL. objects_put() calls it before the written file gets its name,
     * and fails with it. So the object can appear only in the directory that this call has seen. */
    enum status (*confirm)(void *context, struct error *error);
    void *context;
};

struct objects_range {
    uint64_t from, size;
};

struct objects_listing {
    const char *bucket, *prefix;
    const char *after; /* keys up to this one may be left out; NULL: none */
    /* In place of objects, what their keys have up to the first slash after the prefix, which then
     * is empty or ends with a slash. */
    bool only_folders;
    /* A directory shows a file before its name is synced, and also if that fails. With this, OK means
     * that all visited objects survive a power cut. */
    bool must_be_durable;
    /* Anything but OK ends the listing, which returns it. It may use the client. */
    enum status (*visit)(void *context, const char *key, uint64_t bytes);
    void *context;
};

struct objects;

/* `stop`: a request under way ends when it becomes true. Both are borrowed. NULL: out of memory. */
struct objects *objects_new(const struct guard *guard, const atomic_bool *stop);
void objects_free(struct objects *objects);
/* For jobs that need many requests in a row. While it is on, each put, read of a range and page of a
 * listing is repeated for up to 65 s if the store responds with 429 or 503. Off at first. */
void objects_wait_if_throttled(struct objects *objects, bool waits);

/* For the whole process, before its first request: objects_put() and objects_try() reject the names of
 * this cluster's archive, at any target. `cluster` is its UUID, and is copied. */
void objects_protect_archive(const char *cluster);

/* OK: it is there, durably, as far as the target promises that. All others may have written it, or
 * may still do so; with a sentence for whoever has to mend it:
 * DENIED, NOT_FOUND (the bucket), VALIDATION (the name), UNAVAILABLE, INVALID, DISK_FULL, IO,
 * UNCERTAIN (a file is there, and not synced), CANCELLED, NO_MEMORY. */
NODISCARD enum status objects_put(struct objects *objects, const struct target *target,
                                  const struct object *object, struct error *error);

/* What is known of the object after the last objects_put() has failed. */
enum objects_failure {
    OBJECTS_NOT_SENT,   /* no request has reached the target */
    OBJECTS_IMPOSSIBLE, /* the target cannot have it: there is no such bucket, or no such name */
    OBJECTS_REJECTED, /* its only request was rejected, and a request that is late would be, too */
    OBJECTS_REJECTED_LAST, /* the same of the last request; an earlier one may have stored it */
    OBJECTS_UNKNOWN,
};
enum objects_failure objects_last_failure(const struct objects *objects);
/* After a request to an object store: whether its response has named a version, as those of a bucket do
 * that has or has had versioning, or Object Lock. */
bool objects_got_version(const struct objects *objects);
/* True: the target says that it has no object of this name. False: it has one, or does not say. */
bool objects_lacks(struct objects *objects, const struct target *target,
                   const struct object *object);
/* Writes it and removes it, with the folders that it has needed. As objects_put(). */
NODISCARD enum status objects_try(struct objects *objects, const struct target *target,
                                  const struct object *object, struct error *error);
/* Removes it; what is not there is removed. */
NODISCARD enum status objects_delete(struct objects *objects, const struct target *target,
                                     const struct object *object, struct error *error);
/* Appends its body. As objects_put(). */
NODISCARD enum status objects_get(struct objects *objects, const struct target *target,
                                  const struct object *object, struct buf *out,
                                  struct error *error);
/* Appends up to `size` bytes from `from` on: fewer only at its end. `size` is above 0. NOT_FOUND: the
 * object is not there, though its bucket is. Else as objects_put(). */
NODISCARD enum status objects_get_range(struct objects *objects, const struct target *target,
                                        const struct object *object, struct objects_range range,
                                        struct buf *out, struct error *error);
/* Visits the keys in no order, with little memory however many there are. As objects_put(). */
NODISCARD enum status objects_each(struct objects *objects, const struct target *target,
                                   const struct objects_listing *listing, struct error *error);
/* Appends the keys that begin with `prefix`, each with a zero behind it, in no order. */
NODISCARD enum status objects_list(struct objects *objects, const struct target *target,
                                   const char *bucket, const char *prefix, struct buf *out,
                                   struct error *error);

/* The client's HTTP connections, for other requests of the same thread. */
struct connector *objects_connector(struct objects *objects);
