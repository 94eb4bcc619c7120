/* Records on their way to the targets of one version of a definition: a window of a shard, or the
 * contents of an error object that is redriven, or rejected records that are retried.
 *
 *     send.c      the parts in their order, and objects
 *     results.h   a function's results, for the next attempt at a window
 *     untouched.c whether the targets have any of a part
 *     earlier.c   the objects of an attempt whose results are not stored
 *     leftovers.h those of an earlier redrive
 *     requests.c  targets that take records, through destination.h
 *     keep.h      rejected records, for the cluster's store
 *     backed_up.c a table's group that an earlier worker has given up
 *     give_up.c   the limits of an event source mapping
 *     reenter.c   records of one version are processed under another
 *     counts.c    what became of the records
 *     history.c   what the delivery knows of its schemas
 *     flaws.c     what a table lacks
 *
 * A transfer belongs to one thread; transfer_send() has helpers while it runs. */
#pragma once

#include "apps/delivery/record/failure.h"
#include "apps/delivery/transfer/object.h"
#include "base/sha256.h"
#include "lib/flow/flaws.h"

/* retry.c: how what fails is tried again. */

struct retry {
    uint64_t attempts, since_ms, ms;
    uint64_t places; /* changes of targets and of the definition when the last attempt began */
};
/* Tells the trouble, and waits: longer each time, or as long as the target has asked for; but not
 * when a target or the definition has changed. */
void retry_wait(struct retry *retry, struct lane *lane, const struct sink *sink, const char *why);
/* Something works: the trouble is over. */
void retry_done(struct retry *retry, struct lane *lane);
void lane_tell(struct lane *lane, const char *why);

enum { TRANSFER_RANGE_BYTES = 256, REPEATS_SHOWN_MS = 3600 * 1000 };

/* Which records of a group a target has, for whoever sends the same records under another plan. */
struct carried {
    uint8_t *states; /* enum record_state; NULL: nothing is carried */
    uint8_t digest[SHA256_BYTES];
};

struct progress;
struct second_try;

struct transfer {
    /* Given by the owner, and borrowed. */
    struct worker *worker;
    struct lane *lane;                   /* NULL: a redrive, which gives up after a few attempts */
    const struct second_try *second_try; /* not NULL: the redrive is of kept records */
    atomic_bool *is_rejected_again;      /* of a redrive, by an item's index: with all its rows */
    uint32_t run;                        /* of the definition */
    const atomic_bool *stop;
    struct sink *sink;
    struct evaluator **evaluator;
    struct parcel parcel; /* the delivery's name, and where the records come from */
    char range[TRANSFER_RANGE_BYTES];
    struct plan *plan;
    struct bundle *bundle;
    bool keeps_data;         /* the function is asked for partition keys only */
    struct retry pass_retry; /* of the call of the function that fails */
    /* Of a window. Blocks until the note is stored. False: the shard is lost. */
    bool (*store_note)(struct lane *lane, const struct window_note *note);
    struct window_note *note; /* ditto */

    /* How far it is; transfer_reset() clears that. */
    enum window_part part;
    atomic_bool *is_sent;       /* of each group */
    struct progress **progress; /* of each group that has begun with a target of records */
    size_t group_count;
    struct carried carried; /* stays until transfer_release() */
    atomic_ullong errors;   /* records that were written into error objects */

    /* What is known of `part` at its target. */
    atomic_bool has_written;       /* some of it is there */
    atomic_bool is_uncertain;      /* some of it may be there */
    atomic_bool is_orphaned;       /* the target was deleted */
    atomic_int failure;            /* enum objects_failure of the last attempt */
    bool is_repeated;              /* an earlier worker may have delivered any part */
    enum window_function function; /* ... and with which results of the function */

    /* Of all parts. */
    atomic_bool may_have_objects; /* a store may have taken one, of data or of errors */
    atomic_bool is_refused;       /* the last failure will not pass by itself */

    pthread_mutex_t lock;
    struct buf
        unkept; /* `lock`: lines of errors from objects, which are kept at the end of the part */
    char repeat_cause[TROUBLE_BYTES]; /* `lock`: of transfer_warn_of_repeats(); "": none */
    char trouble[TROUBLE_BYTES];      /* `lock`: why a function below has returned false */
    struct {                          /* `lock`: of the groups that are sent, under any plan */
        uint64_t records, rejected, unconverted;
        char reason[FLOW_REASON_BYTES];
    } counts;
    struct { /* ditto */
        struct unmatched dropped;
        enum remedy remedy;
        struct column_notices notices;
        char change[FLOW_REASON_BYTES]; /* of a keyed table, that was rejected; "": none */
        uint64_t since_ms;              /* Unix */
    } flaws;
};

/* One thread's view of it. */
struct sending {
    struct transfer *transfer;
    struct sink *sink;
    const struct plan *plan; /* the transfer's, except for errors that follow a correction */
};

/* STOPPED: the shard is lost, or transfer_retry() says so. ELSEWHERE: the target is of another kind
 * by now. BAD_NAME: the store rejects the name that the values of partition keys have made. */
enum sent { SENT, SENT_STOPPED, SENT_ELSEWHERE, SENT_BAD_NAME };

/* ---- retry.c ---- */

/* After a failure. True: it has waited, and the attempt is to be repeated. False: the transfer is to
 * stop, with `why` as its trouble, for the shard is lost, there is a corrected definition, or a
 * redrive has tried enough. */
bool transfer_retry(const struct sending *s, struct retry *retry, const char *why);
void transfer_retry_done(const struct sending *s, struct retry *retry);

enum place_role { PLACE_MAIN, PLACE_BACKUP, PLACE_FUNCTION };
/* The plan's target, as it is now; place_drop() it. NULL with a sentence. */
struct place *place_of(const struct sending *s, enum place_role role, struct error *error);

/* Whether its target is promised each record once. One that does not exist may be. */
bool plan_is_exact(struct worker *worker, const struct plan *plan);

/* The lane's newest plan, kept for the caller, if it delivers otherwise than `plan`. Else NULL. */
struct plan *lane_successor(struct lane *lane, const struct plan *plan);

/* ---- send.c ---- */

/* Sends what is not sent yet, part by part. False: it has stopped; the next call goes on there. */
bool transfer_send(struct transfer *transfer);
/* Before it gets another bundle: `first` is the first part that that has. */
void transfer_reset(struct transfer *transfer, enum window_part first);
void transfer_release(struct transfer *transfer);

/* Of the main target. Also when there is none now: whoever waits for it sees what it is. */
bool keeps_objects(const struct sending *s);
bool group_is_in(const struct group *group, enum window_part part);
/* Errors are beside the objects, or in the backup where there are none. */
enum place_role role_of(const struct sending *s, enum window_part part);
/* The group whose object send_errors() writes. It borrows from the arguments. */
struct group error_group(const struct sending *s, const struct group *like, const char *type,
                         const struct buf *lines);
/* Writes lines of errors into an object, for the records of the group `like`. False: stopped. */
bool send_errors(const struct sending *s, const struct group *like, const char *type,
                 const struct buf *lines);
/* Before a commit or an object. If the plan has a function, writes the part WINDOW_ERRORS early: in a
 * repetition the function may accept those records, while the target keeps this attempt's data.
 * False: stopped. */
bool send_function_errors(const struct sending *s);
/* An object in the target of that role. It borrows from both. */
struct object object_of(const struct sending *s, enum place_role role,
                        const struct made_object *made);

/* ---- untouched.c ---- */

/* After transfer_send() has stopped: the targets have nothing of transfer->part, and no request that
 * is late will change that. May ask them. */
bool transfer_is_untouched(struct transfer *transfer);

/* ---- earlier.c ---- */

/* Appends the name under which an earlier worker has stored the group, if a function's results can have
 * changed it. `out` stays empty if there is none. Blocks.
 * NOT_FOUND: release 1.0 began the window, and may have stored it. Other errors as objects_each(). */
NODISCARD enum status find_earlier_object(const struct sending *s, const struct target *target,
                                          const struct group *group, struct buf *out,
                                          struct error *error);

/* Reports that an earlier attempt may have stored some of the records too. */
void transfer_warn_of_repeats(struct transfer *transfer, const char *why);

/* ---- counts.c; any thread of the transfer ---- */

/* Of objects or files that were stored. */
void transfer_count_objects(struct transfer *transfer, uint64_t count, uint64_t bytes);
/* Of rows that were delivered: their members without a column go into the report. */
void transfer_count_unmatched(struct transfer *transfer, const struct unmatched *unmatched);

/* How many of its records have one of these lines of errors. */
uint64_t group_records_with_errors(const struct group *group, struct bytes lines);
/* A group is sent. Its records count as delivered, except for those with a line in `errors`. */
void transfer_count_group(struct transfer *transfer, const struct group *group,
                          struct bytes errors);
/* Further exceptions, which have no line. Anybody may see the reason. */
void transfer_count_rejected(struct transfer *transfer, const struct group *group, uint64_t count,
                             const char *reason);
/* After the whole window, and before its checkpoint. Blocks. False: stopped. */
bool transfer_store_counts(struct transfer *transfer, const struct window_span *span);

/* ---- history.c ---- */

/* False: stopped, as in transfer_retry(). */
bool transfer_learn_schemas(struct transfer *t);

/* ---- flaws.c; any thread of the transfer ---- */

/* Of a group that is sent. */
void transfer_note_dropped(const struct sending *s, const struct group *group,
                           const struct unmatched *unmatched, enum remedy remedy);
void transfer_note_columns(struct transfer *t, const struct group *group,
                           const struct column_notices *notices);
void transfer_note_misspelt(const struct sending *s, const struct group *group);
/* It has rejected records, the first one for this reason. */
void transfer_note_rejected(struct transfer *t, const struct group *group, const char *reason);
/* After the whole window, which has so many `rejected` records. */
void transfer_write_flaws(struct transfer *t, uint64_t rejected, struct flow_flaws *out);

/* ---- requests.c ---- */

/* A group on its way, request by request. */
struct progress {
    struct group decoded; /* `group` is this copy if the target does not resolve schemas */
    const struct group *group;
    size_t number;     /* of the group in its bundle */
    size_t first;      /* no record before it is pending */
    size_t most;       /* records in a request; 0: the target's limit */
    bool is_bisecting; /* a function's batch is halved until the record that fails is alone */
    uint64_t failures; /* invocations of a mapping's function with the `most` records at `first` */
    uint64_t uncertain_since_ms; /* these two: as in struct attempt */
    uint32_t declines;
    struct error last_failure; /* of a mapping's function, with the records at `first` */
    struct receipt receipt;
    struct retry retry;
    const struct destination *destination; /* of the last attempt */
    void *staged;                          /* that destination's own, such as its files; or NULL */
    bool is_backed_up;     /* by an earlier attempt, whose line for each record the receipt has */
    bool may_be_backed_up; /* by an earlier attempt, but the backup does not say */
    bool waits_to_keep;    /* the last attempt has failed only at keeping its rejected records */
    bool is_rolled_back;   /* a database lacked it at the last commit, which certainly failed */
    bool may_be_committed; /* a commit to an Iceberg table has an unknown outcome */
};

enum sent send_records(const struct sending *s, size_t number);
void progress_free(struct progress *progress); /* NULL is fine */
struct parcel progress_parcel(const struct sending *s, const struct progress *progress);
/* Refuses `count` records from `first` on, as far as they are pending. NO_MEMORY. */
NODISCARD enum status progress_refuse(struct progress *progress, size_t first, size_t count,
                                      const char *why);
/* The count of rejected records that a table's mark stores. */
uint64_t progress_rejected(const struct sending *s, const struct progress *progress);
/* Keeps in transfer->carried what a target without transactions has taken. */
void transfer_carry(struct transfer *transfer);

/* ---- backed_up.c ---- */

/* Finds the object that send_errors() would write, with the same records, and replaces `lines` by its own.
 * Blocks. NOT_FOUND: there is none. Other errors: the backup does not say. */
NODISCARD enum status backup_find_errors(const struct sending *s, const struct group *like,
                                         const char *type, struct buf *lines);

/* ---- give_up.c ---- */

/* After an invocation of a mapping's function has failed, and used an attempt. True: it needs no pause,
 * since the batch is halved or is to be given up. */
bool mapping_note_failure(const struct sending *s, struct progress *progress, enum status status);
/* Gives up the first pending records if they are too old, or have failed too often. NOT_FOUND: there
 * are none such. UNAVAILABLE, NO_MEMORY: they are still pending. */
NODISCARD enum status mapping_give_up(const struct sending *s, struct progress *progress,
                                      struct error *error);
/* Refuses the first `count` pending records of a function, with all that a redrive needs. NO_MEMORY. */
NODISCARD enum status progress_refuse_invoked(const struct sending *s, struct progress *progress,
                                              size_t count, const char *why);

/* ---- pass.c ---- */

/* Lets the records of transfer->bundle that wait for the function or the expressions of `spec` pass,
 * from the record *first on, which moves. False: stopped. */
bool transfer_pass(struct transfer *transfer, const struct spec *spec, size_t *first);

/* ---- reenter.c ---- */

/* Records that were processed under `spec`, as far as their groups say. */
struct reentry {
    const struct spec *spec;
    const struct bundle *bundle;
    /* Of each group, how many of its first records enter; groups from `count` on have none. */
    const size_t *records;
    struct progress *const *progress; /* of each group, or NULL: what is delivered stays out */
    size_t count;
    const struct bytes
        *partition_keys; /* of errors, by an item's index; NULL: the lines have them */
};
/* Fills transfer->bundle, which is empty, under transfer->plan. Each record enters at the step that
 * it had reached or failed at. False: stopped, and the bundle is only fit to be released. */
bool transfer_reenter(struct transfer *transfer, const struct reentry *from);
