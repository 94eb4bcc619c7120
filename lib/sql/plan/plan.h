/* From the tree of an application to operators that are ready to run: names, types, windows.
 *
 * Pure, but for reading the files of time zones; an application belongs to one thread at a time. */
#pragma once

#include "lib/sql/operator/operator.h"
#include "lib/sql/record/record.h"
#include "lib/sql/text/text.h"

enum { PLAN_STREAMS_MAX = 256, PLAN_INPUTS_MAX = 16, PLAN_OPERATORS_MAX = 4096 };

enum stream_kind { STREAM_INPUT, STREAM_INNER, STREAM_ERRORS };

/* An in-application stream. Its rows have the time, the key, these columns, and for inputs two hidden
 * ones: sequence number and shard. */
struct plan_stream {
    struct bytes name;
    enum stream_kind kind;
    struct place place;
    struct record_column *columns;
    size_t count, width;
    struct type *types; /* of all `width` columns */
    struct op *op;
    size_t writers;
    bool is_read, own_time;
    bool any_case;     /* its columns were found in records: names need no quotes */
    bool is_standard;  /* declared in standard SQL: its name matches in any case */
    bool is_updating;  /* later rows replace earlier ones */
    bool has_key;      /* those with the same COLUMN_KEY */
    size_t retraction; /* a further column, true where a row is withdrawn; 0: none */
    bool loses_rows;   /* a key may leave the result of its query */
    struct inserted_column {
        const struct node *zone; /* as visible.zone; only while it is planned */
        bool is_written, may_change;
    } * inserted; /* what queries insert into its `count` columns; NULL: none does */
    const struct plan_output *outputs;
    size_t *key; /* places among the columns; of an updating view, or an output with deletions */
    size_t key_count;
    /* Of an output with deletions: */
    size_t deletion;      /* a further column, true where a key's row is deleted; 0: it has none */
    bool *reads_time;     /* of all `width` columns: some query computes it from ROWTIME */
    bool *has_event_time; /* likewise: some query copies an input's event time into it */
    struct op *upsert;    /* NULL: no query retracts rows */
};

static inline bool row_is_deletion(const struct plan_stream *stream, const struct batch *rows,
                                   size_t row)
{
    return stream->deletion && rows->columns[stream->deletion].cells[row].integer != 0;
}

struct plan_input {
    size_t stream;
    struct bytes source; /* the stream of the cluster */
    struct place source_place;
    struct record_format format;
    enum start start;
    int64_t start_ms; /* of START_AT_TIME */
    bool is_table;    /* only joins read it, as a table: they need all that it retains */
    bool has_primary_key;
    bool is_discovered; /* its columns come from a sample */
    struct record_reader *reader;
};

struct plan_output {
    const struct plan_output *next; /* of the same stream */
    struct record_writer *writer;
    struct record_writer *key_writer; /* of KEY_FORMAT_JSON; else NULL */
    size_t stream;
    struct bytes target;
    struct place target_place;
    struct record_format format;
    size_t *key; /* places among the stream's columns */
    size_t key_count;
    enum deletion_form form;  /* that its readers rely on; FORM_OPEN: none so far */
    bool states_deletions;    /* its text has the option 'deletions' */
    bool may_keep_stale_rows; /* in its stored form, which its text does not confirm */
};

struct plan_table {
    struct bytes name, file;
    struct place place;
    struct record_format format;
    struct record_column *columns;
    size_t count;
    struct type *types; /* with time and key, which are NULL */
    struct record_reader *reader;
    struct reference *rows;
    bool is_standard; /* as of a stream */
    /* For each column, the characters of the shortest text column that is joined with it; 0: none. */
    uint32_t *partner_lengths;
};

struct plan {
    struct arena arena;
    enum sql_rules rules;
    struct place keyed_input;         /* one with a PRIMARY KEY; line 0: there is none */
    struct place topic_input;         /* likewise, an input that is declared as a Kafka topic */
    bool uses_topics;                 /* plan_given.is_of_1_2 would change it, or make it invalid */
    struct registry_choice registry;  /* of all inputs */
    bool keeps_standard, is_old_text; /* as they were given */
    bool keeps_text_keys;             /* see plan_keep_text_keys() */
    bool lacks_correction;            /* newer rules would correct its result, or reject it */
    const char *relies_on_old_rules;  /* how newer ones might make it wrong; NULL: they cannot */
    bool has_star;                    /* a SELECT list has * */
    uint64_t steps;                   /* that planning has taken, also in trials */
    const struct json_shape *shapes;  /* SQL_SHAPES_MAX of them */
    struct flow flow;
    struct plan_stream *streams;
    struct plan_input *inputs;
    struct plan_output *outputs;
    struct plan_table *tables;
    size_t stream_count, input_count, output_count, table_count;
    struct op **operators; /* whoever gives rows comes before who gets them */
    size_t operator_count;
    size_t select;           /* the stream of a bare SELECT; SIZE_MAX: there is none */
    bool is_select_standard; /* its dialect */
    bool
        is_select_final; /* its rows are final, and in no order of time: see plan_given.is_bounded */
    bool needs_order;    /* ways meet: rows must come one by one */
    bool has_state;      /* some row depends on another one: all shards are read in one order */
    enum input_order order; /* what the text asks for */
    int64_t window_ms;      /* the longest window; what came before has no part in later results */
    /* Results of GROUP BY are due at multiples of this arrival time; the longest such. 0: none are. */
    int64_t tumble_ms;
    bool needs_sequence_numbers;
    bool has_ttl;                  /* some state expires */
    bool has_unbounded;            /* or something that no window bounds */
    struct time_units *time_units; /* of its inputs' columns; NULL under old rules */
    struct loaded_zone *zones;     /* time zones that expressions use */
    struct sql_errors warnings;    /* of what runs, but is probably not meant; see plan_warn() */
};

/* Whoever knows the streams of a cluster. */
struct plan_given {
    /* Fills columns and format of an input whose text has none, or that a SELECT names without there
     * being one: then `target` is that name, to be corrected. NOT_FOUND: there is no such stream;
     * any other failure sets *error. Columns that a schema states go to input.column_text instead. May be
     * NULL. */
    enum status (*describe)(void *context, struct statement *input, struct arena *arena,
                            struct error *error);
    /* Whether the plan may keep so many bytes; if not, it sets *error. May be NULL. */
    bool (*may_take)(void *context, size_t bytes, struct error *error);
    void *context;
    /* The input ends, and task_finish() then says so. Standard SQL without EMIT CHANGES gives final rows, many
     * of them only in that call. Such a plan takes no snapshots. */
    bool is_bounded;
    int64_t now_ms;         /* with is_bounded: CURRENT_TIMESTAMP of such queries */
    bool wants_retractions; /* in results that are only printed, where the query allows them */
    /* The text was stored by a release that checked less, and must go on running: formats of times
     * are not checked before the rows come, and CSV may have more fields and other encodings. */
    bool is_lenient;
    /* The text was accepted before, maybe by a release that counted no steps: it may take more. */
    bool is_stored;
    /* Topics are read as release 1.2 read them: by time of arrival and partition key, and without
     * headers, offsets or schemas. That is always so before SQL_RULES_3. */
    bool is_of_1_2;
    /* A SELECT without STREAM is standard also beside CREATE INPUT, as the application's first was. */
    bool keeps_standard;
    /* How the application's outputs have written deletions so far, as plan_forms() gives it. They keep that form
     * unless the text chooses another. Borrowed. */
    struct bytes forms;
    /* A release up to 1.3 has accepted the text. With the newest rules it is still not refused for what
     * another engine would keep, and its event times may be as far ahead as they could be then. */
    bool is_old_text;
    /* How many updates have found event time ahead. With another number it is another event time. */
    uint32_t clock_resets;
    enum sql_rules rules; /* of a stored text; 0: the newest */
};

/* NULL: errors were added, or memory is short (then none was). */
struct plan *plan_new(struct bytes code, const struct plan_given *given, struct sql_errors *errors);
void plan_free(struct plan *plan); /* NULL is fine */

/* For plan_given.forms of the application's next text, in the arena: a letter of enum deletion_form and a
 * stream for each output that has a form, as in "nfeed,tcustomers,". */
struct bytes plan_forms(const struct plan *plan, struct arena *arena);

/* Whether it reads the keys of tombstones with lib/record/key.h. A new plan does if it has such an input. */
bool plan_reads_keys(const struct plan *plan);
/* Whether the records of this input must come with their record_parts. */
bool plan_input_needs_parts(const struct plan *plan, size_t input);
/* Before it runs: whether it takes those keys as mere text instead, as release 1.2 did. */
void plan_keep_text_keys(struct plan *plan, bool keeps);

/* For the planner, at a term whose result was wrong in release 1.0: whether the plan's rules correct it. */
bool plan_corrects(struct plan *plan);

/* For the planner: adds to the plan's warnings, unless the same place has this one already. The text
 * gets "warning: " in front. `hint` may be NULL. */
void plan_warn(struct plan *plan, struct place place, const char *hint, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* For the planner: a join finds rows whose `column` equals a value of type `partner`. */
void plan_table_note_key(struct plan *plan, struct plan_table *table, size_t column,
                         struct type partner);

/* Reads the file of a reference table without keeping it. False: the table cannot be used, and an
 * error was added. Rows that will be left out, and what else looks wrong, are warnings of the plan. */
bool plan_check_table(struct plan *plan, size_t table, struct bytes file,
                      struct sql_errors *errors);

/* What it will do: streams, windows and what they keep. */
void plan_explain(const struct plan *plan, struct buf *out);
