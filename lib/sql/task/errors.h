/* The rows of the error stream. Pure. */
#pragma once

#include "lib/sql/plan/plan.h"

enum { ERROR_KINDS = 8 };

/* What came of each name within a second. A zeroed struct is empty. */
struct error_tally {
    struct error_kind {
        const char *name;
        int64_t second;
        uint64_t count;
        bool is_told; /* the number of those that were left out */
    } kinds[ERROR_KINDS];
};

struct error_row {
    int64_t time, data_time;
    uint32_t place; /* how many rows its record had given, where they come one by one */
    const char *name, *pump;
    struct bytes message, data; /* data in hexadecimal */
    const struct op *at;        /* that has raised it; NULL: none has, or the error was deferred */
    const struct op *input;     /* as for errors_add_record(), if that has added it */
    bool is_result, is_overdue; /* as in flow_fault and flow */
};

struct errors;

struct errors *errors_new(struct arena *arena, struct plan *plan);
void errors_release(struct errors *errors);

/* `input`: the operator of its stream; NULL: it is a row of a reference table. */
void errors_add_record(struct errors *errors, const struct op *input,
                       const struct record_error *error, int64_t time, struct bytes record);
void errors_add_fault(struct errors *errors, const struct flow_fault *fault);
/* The next errors are those of the record's next row. */
void errors_next_row(struct errors *errors);
/* The MESSAGE of its error, and the values of its row with commas between them. In the arena. */
struct bytes errors_fault_message(const struct flow_fault *fault, bool with_values,
                                  struct arena *arena);
struct bytes errors_fault_row(const struct flow_fault *fault, struct arena *arena);
/* The time that its error has. */
int64_t errors_fault_time(const struct flow_fault *fault);

/* Gives the rows to the stream, by their times. Of more than ERRORS_A_SECOND of a kind within a second
 * of stream time the first come, and then their number. False: there were none. */
enum { ERRORS_A_SECOND = 1000 };
bool errors_flush(struct errors *errors);

/* When a second ends whose errors were not all shown; TIME_NEVER: there is none. */
int64_t errors_next_time(const struct errors *errors);
/* Adds the rows with their number, for the seconds that are over. Else the next error does. */
void errors_time(struct errors *errors, int64_t now);

/* Saves or restores the tally and the deferred errors, after a flush. Restored names lie in the arena. */
void errors_persist(struct errors *errors, struct archive *archive, struct arena *arena);

/* Errors are counted there from now on, which is borrowed. */
void errors_use_tally(struct errors *errors, struct error_tally *tally);

/* ---- updates ---- */

enum error_way {
    ERROR_USUAL,
    ERROR_OVERDUE, /* the stream gets it with flow.is_overdue */
    ERROR_DROPPED,
    ERROR_DEFERRED, /* it waits for errors_emit_deferred(), also in snapshots */
};
typedef enum error_way error_judge(void *context, const struct error_row *row);

/* errors_flush() asks `judge` about each row, unless that is NULL. */
void errors_set_judge(struct errors *errors, error_judge *judge, void *context);

/* Either `fault` or `input` is set. */
struct error_event {
    int64_t time;
    const char *name; /* static */
    const struct flow_fault *fault;
    uint32_t line; /* of `fault` in the SQL */
    const struct op *input;
};
typedef void error_watcher(void *context, const struct error_event *error);

/* Unless it is NULL, `watcher` is told of each error as it is added, also beyond ERRORS_A_SECOND. */
void errors_set_watcher(struct errors *errors, error_watcher *watcher, void *context);

/* As ERROR_DEFERRED, for a row of another task. */
void errors_defer(struct errors *errors, const struct error_row *row);
bool errors_have_deferred(const struct errors *errors);
/* Appends the deferred errors of `other`. */
void errors_copy_deferred(struct errors *errors, const struct errors *other);
/* Gives them to the stream, with this time. */
void errors_emit_deferred(struct errors *errors, int64_t time);
