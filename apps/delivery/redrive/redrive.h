/* A redrive: redrive.c does its work, and redrives.c starts, reports and ends it. */
#pragma once

#include "apps/delivery/transfer/leftovers.h"

#define MARKER_EXTENSION ".results"

enum { TIME_TEXT_BYTES = 20 };

struct error_object {
    const char *key; /* in redrive.keys */
    uint64_t origin, records;
    uint32_t version;           /* in its name */
    uint32_t rewritten_version; /* this redrive has stored all that this version would; or 0 */
    struct buf markers;         /* their keys, as objects_list() gives them */
    bool is_marker_denied;
    bool may_be_old; /* its name does not rule out that release 1.0 has stored it */
    bool is_done, may_be_repeated;
};

/* The lines of an error object as a group of errors; an item's index is its line's number. */
struct errors {
    struct bundle bundle;
    const char **documents; /* of each: its id at a search service, or NULL */
    size_t count, capacity;
    struct record_place *places;    /* these two: of each */
    atomic_bool *is_rejected_again; /* the transfer sets them */
    struct arena arena;             /* of the ids and those two */
};

void errors_release(struct errors *errors);
/* INVALID: line out->count + 1 is no record of an error. NO_MEMORY. */
NODISCARD enum status errors_read(struct bytes text, struct errors *out);

/* The records that are also in the cluster's store, or were: overlap.h. */
struct overlap {
    struct overlapping *list;
    size_t count, capacity;
    uint32_t store; /* that is being read */
    bool has_failed;
};

struct redrive {
    struct list node; /* worker.redrives */
    struct worker *worker;
    pthread_t thread;
    uint64_t definition; /* that asked for it */
    char name[SPEC_NAME_BYTES];
    uint64_t since_ms;               /* Unix; 0: all */
    char since[TIME_TEXT_BYTES + 1]; /* the same as names have it */
    atomic_bool stop;
    struct plan *plan, *old_plan; /* the newest, and that of the last error object; or NULL */
    struct sink *sink;
    struct evaluator *evaluator;
    struct place *place; /* of the errors */
    const char *bucket, *kms_key;
    bool is_beside_data; /* else that place is the backup */
    struct buf keys;
    struct error_object *objects;
    size_t count, capacity;
    struct leftovers leftovers;
    struct overlap overlap;
    uint32_t first_version; /* of the error objects */
    struct error doubt;     /* why there may be further leftovers */
    struct error gap;       /* why an earlier version without a function may have left more */
    bool needs_markers; /* such a version has a table or another target, which no search covers */
    bool is_delete_denied;
    bool met_damage;    /* an object was left as it is */
    uint64_t warned_of; /* the main thread's: report.possibly_repeated, as the delivery has it */
    pthread_mutex_t lock;
    struct redrive_report report;
};

/* Both on its thread. The work needs r->plan, and may go on after the report says that it is done. */
void redrive_work(struct redrive *r);
void redrive_say(struct redrive *r, const char *trouble, bool done);

/* Of objects_list(). NULL stands before the first and after the last. */
const char *next_listed_key(const struct buf *keys, const char *key);
struct object redrive_object_at(const struct redrive *r, const char *key);
/* Sets its origin. False: told. */
bool redrive_fetch_errors(struct redrive *r, struct error_object *source, struct buf *body);
/* The version in the object's name says which steps its records have behind them. One that is not
 * kept any more, or cannot be run here, is taken to be like the newest. NULL: told. */
const struct plan *redrive_plan_of(struct redrive *r, const struct error_object *source);

/* resume.c, on the same thread. All block. False: told. */

/* Markers are deleted after their error object, so they are listed before it is read. `listed` has
 * those below `prefix`. */
bool redrive_find_markers(struct redrive *r, struct error_object *source, const char *prefix,
                          const struct buf *listed);
/* *out_failed: how many are errors again. */
bool redrive_deliver(struct redrive *r, struct error_object *source, const struct errors *errors,
                     uint64_t *out_failed);
void redrive_delete_markers(struct redrive *r, const struct error_object *source);

/* lookup.c, on the same thread. As leftovers_search(), for a version without a function. */
NODISCARD enum status redrive_look_up_leftovers(struct redrive *r, struct plan *plan,
                                                struct error *error);

/* repeats.c, on the same thread. The searches block, and an empty cause counts nothing. */
void redrive_count_repeats(struct redrive *r, struct error_object *source, const char *cause);
void redrive_search_leftovers(struct redrive *r);
void redrive_report_leftovers(struct redrive *r, struct error_object *source);
