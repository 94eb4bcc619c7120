/* What the commands of SQL share. */
#pragma once

#include "apps/analytics/live/live.h"
#include "apps/cli/common/program.h"
#include "base/cleanup.h"
#include "lib/sql/plan/plan.h"
#include "lib/sql/task/task.h"

/* "-" is standard input. The exit code. */
int sql_read_file(const struct program *program, const char *path, struct buf *out);
/* The same for another file than SQL; it is cut at `most` bytes. */
int sql_read_text(const struct program *program, const char *path, size_t most, struct buf *out);

/* Prints the errors of a text, each with its line; the exit code. */
int sql_report(const char *path, struct bytes code, const struct sql_errors *errors);
/* Errors or warnings as items of an array. */
void sql_write_messages(const struct sql_errors *messages, struct json *json);

/* Plans a text, and prints its warnings to standard error. NULL: its errors were printed. */
struct plan *sql_plan(const char *path, struct bytes code, const struct plan_given *given);

/* False, with an error added, if the plan uses what WEIR_SQL_DENY names. */
bool sql_is_allowed(const struct plan *plan, struct sql_errors *errors);

/* The files of a plan's reference tables. Zeroed it is empty. */
struct table_files {
    struct buf files[PLAN_INPUTS_MAX];
    struct bytes texts[PLAN_INPUTS_MAX]; /* the same */
};
void table_files_release(struct table_files *tables);

/* Reads them from beside the application's file, tries them, and prints errors and warnings. With
 * `may_lack` a file that is not there is only a warning. The exit code. */
int sql_read_tables(const struct program *program, const char *path, struct bytes code,
                    struct plan *plan, bool may_lack, struct table_files *out);

/* --memory and --disk; the exit code. */
int sql_limits(const struct program *program, struct task_limits *out);

/* Runs the text on the cluster until it ends, or SIGINT or SIGTERM come; the exit code. `path` is for
 * messages, and tables lie beside it. */
int sql_run(struct program *program, const char *path, struct bytes code);

/* Which rows are printed: all; those of the plan's SELECT; the same as rows of the error stream. */
enum show_mode { SHOW_ALL, SHOW_SELECT, SHOW_ERRORS };
/* The application whose text a plan has. Zeroed: it is a query. */
struct sql_stored {
    const char *name;
    struct bytes schemas; /* of its body */
    struct bytes sql;     /* also without a name, as is `given`: for planning it again */
    const struct plan_given *given;
};
/* The same for a plan. The tables are released once it has their rows. */
int sql_run_plan(struct program *program, struct plan *plan, struct table_files *tables,
                 enum show_mode mode, struct sql_stored stored);

struct sql_source {
    const char *path; /* for messages; tables lie beside it */
    struct bytes code;
    struct bytes api; /* as in struct definition_body */
};
/* Checks and starts an application, at --from; the exit code. */
int sql_create(struct program *program, const char *name, const struct sql_source *source);

struct sql_consents {
    const char *loss; /* what --accept-loss would give up; or NULL */
    bool repeats;
    bool lacks_rows; /* it is refused before its forecast, unless it accepts a loss */
};

/* For the command line of `sql update --dry-run`: what the update would have to be told to accept.
 * Prints only errors and warnings; the exit code. */
int sql_foresee(struct program *program, const char *const *words, struct sql_consents *out);
/* The TASKS of `sql scale`; the exit code. */
struct parallelism;
int sql_read_parallelism(struct program *program, const char *text, struct parallelism *out);

/* The newest body of an application, which borrows from the arena and from *out; the exit code. The
 * caller frees *out. */
int sql_get_body(struct program *program, const char *name, struct weir_definitions **out,
                 struct arena *arena, struct definition_body *body);

enum { SQL_MIXED_MAX = 64 };

struct sql_inference {
    const struct program *program;
    /* The last columns that have numbers and text, by the addresses of their names in the plan. */
    const uint8_t *mixed[SQL_MIXED_MAX];
    size_t mixed_count;
};

/* The streams of the cluster, for plan_new(). */
struct plan_given sql_given(struct sql_inference *inference);
/* Of those that the plan reads. */
void sql_warn_of_mixed_columns(const struct sql_inference *inference, const struct plan *plan);

/* ---- rows for people and programs ---- */

/* Refuses --csv where it cannot apply; the exit code. */
int show_check_csv(const struct program *program, const struct plan *plan);

struct show;
/* At most so many rows. NULL: out of memory. */
struct show *show_new(const struct program *program, const struct plan *plan, enum show_mode mode,
                      uint64_t most);
void show_rows(struct show *show, size_t stream, const struct batch *rows);
/* Prints what was gathered. False: the reader of our output has gone. */
bool show_flush(struct show *show);
bool show_wants_rows(const struct show *show); /* else it drops them */
/* Before the last flush: prints a table that waits for its last row, unless the query has not `ended`. */
void show_end(struct show *show, bool ended);
uint64_t show_count(const struct show *show); /* rows, but for errors */
void show_free(struct show *show);
