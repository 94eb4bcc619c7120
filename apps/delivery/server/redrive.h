/* A redrive: redrive.c does its work, and redrives.c starts, reports and ends it. */
#pragma once

#include "apps/delivery/server/leftovers.h"

enum { TIME_TEXT_BYTES = 20 };

struct error_object {
    const char *key; /* in redrive.keys */
    uint64_t origin, records;
    struct buf results; /* the keys of earlier attempts' results, as objects_list() gives them */
    bool may_be_old;    /* its name does not rule out that release 1.0 has stored it */
    bool is_done, may_be_repeated;
};

struct redrive {
    struct list node; /* worker.redrives or past_redrives */
    struct worker *worker;
    pthread_t thread;
    uint64_t definition; /* that asked for it */
    char name[SPEC_NAME_BYTES];
    uint64_t since_ms;               /* Unix; 0: all */
    char since[TIME_TEXT_BYTES + 1]; /* the same as names have it */
    atomic_bool stop, is_watching;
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
    uint32_t first_version; /* of the error objects */
    bool may_follow_1_0;    /* one of them may be old, and a version since then has a function */
    struct error doubt;     /* why there may be further leftovers */
    bool met_damage;        /* an object was left as it is */
    uint64_t warned_of; /* the main thread's: report.possibly_repeated, as the delivery has it */
    pthread_mutex_t lock;
    struct redrive_report report;
};

/* Both on its thread. The work needs r->plan, and may go on after the report says that it is done. */
void redrive_work(struct redrive *r);
void redrive_say(struct redrive *r, const char *trouble, bool done);

/* repeats.c, on the same thread. The searches block, and an empty cause counts nothing. */
void redrive_count_repeats(struct redrive *r, struct error_object *source, const char *cause);
void redrive_search_leftovers(struct redrive *r);
void redrive_report_leftovers(struct redrive *r, struct error_object *source);
void redrive_report_late_leftovers(struct redrive *r, uint64_t after_ms);
