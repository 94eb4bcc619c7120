/* SQL text to a tree: what stands where, not yet what it means. Pure, any thread.
 *
 * Names are upper case unless they were in double quotes; a `spelling` is the name as it was typed.
 * Everything lives in the caller's arena, or borrows from the text. */
#pragma once

#include "lib/sql/value/rules.h"
#include "lib/sql/value/value.h"

enum {
    SQL_CODE_BYTES_MAX = 102400,
    SQL_ERRORS_MAX = 10,
    SQL_NESTING_MAX = 200,
    SQL_CHAIN_MAX = 1000,
    SQL_NODES_MAX = 200000, /* of all expressions, shared ones each time */
    SQL_SHAPES_MAX = 256
};

/* Line and column from 1, in characters; `offset` and `length` in bytes. */
struct place {
    uint32_t line, column, offset, length;
};

struct sql_error {
    struct place place;
    char text[256], hint[256]; /* "": there is none */
};
struct sql_errors {
    size_t count;
    struct sql_error list[SQL_ERRORS_MAX];
};
/* Beyond the limit nothing is added. `hint` may be NULL. */
void sql_error_add(struct sql_errors *errors, struct place place, const char *hint,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));

/* "file:7:5: text", the line, a mark under the place, "hint: …". */
void sql_error_print(const struct sql_error *error, const char *file, struct bytes code,
                     struct buf *out);

/* %.*s of a name. */
#define NAME_ARGUMENTS(name) (int)((name).size > 128 ? 128 : (name).size), (const char *)(name).data

/* The one of `count` names that differs least from `name` (case first); {NULL, 0}: none is near. */
struct bytes name_nearest(struct bytes name, const struct bytes *names, size_t count);

/* Whether it is one of " A B C ", in any case: each has a blank before and behind it. */
bool is_among(struct bytes name, const char *names);

enum unit {
    UNIT_NONE,
    UNIT_MS,
    UNIT_SECOND,
    UNIT_MINUTE,
    UNIT_HOUR,
    UNIT_DAY,
    UNIT_MONTH,
    UNIT_YEAR
};
int64_t unit_ms(enum unit unit); /* up to UNIT_DAY */

enum node_kind {
    NODE_NAME,    /* column, perhaps with a qualifier */
    NODE_LITERAL, /* `type` and `value` */
    NODE_CALL,    /* functions and operators: `name` is "SUM", "+", "CASE" … */
    NODE_STAR,    /* of a SELECT list, perhaps with a qualifier; of COUNT(*) */
    NODE_QUERY, /* `name` is "CURSOR", "EXISTS", "IN" with one argument, or "SELECT" for a value */
};

struct nodes {
    size_t count;
    struct node **list;
};

/* What a format of TO_CHAR needs for its names, as bits: MON, mon, Mon or quoted text, and AM. */
enum { NAMES_UPPER = 1, NAMES_LOWER = 2, NAMES_UNCHANGED = 4, NAMES_NOT_LOWER = 8 };

struct node {
    enum node_kind kind;
    struct place place;
    struct bytes qualifier, record, name; /* t.r.c: of a column that is a record */
    bool quoted;                          /* the name was */
    struct bytes spelling;
    const struct node *parent; /* of a.b.c: the name a.b */
    size_t column; /* the planner's: which visible column the name is, from 1; 0: look it up */
    struct type type;
    union cell value;
    struct nodes arguments;
    uint32_t depth;            /* of the tree below, at most SQL_CHAIN_MAX */
    uint32_t size;             /* nodes below it, shared ones each time */
    enum unit unit;            /* of FLOOR(x TO unit), EXTRACT, (a - b) unit */
    bool distinct, negated;    /* COUNT(DISTINCT x); NOT LIKE … */
    bool ignores_nulls;        /* FIRST_VALUE(x) IGNORE NULLS */
    bool respects_nulls;       /* RESPECT NULLS */
    bool is_built_in;          /* even if the application has a function of this name */
    bool has_filter;           /* FILTER (WHERE …) has become a CASE around the first argument */
    struct bytes letter_cases; /* name_cases for each byte at which a field starts, else 0 */
    uint8_t name_cases;        /* of a translated time format: NAMES_UPPER and the like */
    struct window *over;       /* NULL: none */
    struct select *query;      /* of NODE_QUERY */
    struct bytes written;      /* the function whose definition this is; empty: none */
    const struct node *in_flink; /* takes its place where values are Flink's; NULL: it stays */
};

static inline bool is_call(const struct node *node, const char *name)
{
    return node->kind == NODE_CALL && bytes_equal(node->name, bytes_of_string(name));
}

/* In standard SQL, VARCHAR and VARBINARY without a length are as long as a record. */
static inline struct type type_unlimited(struct type type)
{
    if (type_has_bytes(type) && type.length == TEXT_LENGTH_MAX) {
        type.length = STRING_LENGTH_MAX;
    }
    return type;
}

/* PARTITION BY … RANGE … or ROWS …; or only the name of one. */
struct window {
    struct window *next; /* of a WINDOW clause */
    struct place place;
    struct bytes name;
    bool is_reference, is_rows;
    struct nodes partition;
    struct order *order;
    bool lacks_frame; /* neither RANGE nor ROWS */
    bool is_whole;    /* BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING */
    int64_t extent;   /* ms, or rows before the present one; EXTENT_UNBOUNDED */
};
#define EXTENT_UNBOUNDED INT64_MAX

/* A window that groups rows, in FROM, in GROUP BY or in ksqlDB's WINDOW clause. */
enum time_window_kind { WINDOW_TUMBLE, WINDOW_HOP, WINDOW_CUMULATE, WINDOW_SESSION };
struct time_window {
    enum time_window_kind kind;
    struct place place;
    struct node *time;
    int64_t size_ms; /* of a session: the gap */
    int64_t slide_ms, offset_ms;
    struct nodes partition; /* of SESSION(TABLE s PARTITION BY …) */
    bool has_retention;
};

enum join { JOIN_NONE, JOIN_INNER, JOIN_LEFT, JOIN_RIGHT, JOIN_FULL };

/* What stands behind FROM: exactly one of stream, query, call, array, or two sides of a join. */
struct source {
    bool is_absent; /* or none of them: a SELECT of subqueries needs no FROM */
    struct place place;
    struct bytes name, alias; /* alias {NULL, 0}: none */
    struct nodes columns;     /* AS alias(column, …) */
    struct window *over;
    struct select *query;
    struct node *call; /* TABLE(F(CURSOR(…), …)) */
    enum join join;
    struct source *left, *right;
    struct node *on;
    struct nodes using;         /* the right side's columns of USING; `on` compares them */
    int64_t within_ms;          /* JOIN … WITHIN; 0: none */
    struct time_window *window; /* around the stream or query */
    struct node *array;         /* UNNEST(array) */
    bool has_ordinality;
    bool has_ttl; /* a hint STATE_TTL names it */
    int64_t ttl_ms;
    struct node *as_of;                           /* FOR SYSTEM_TIME AS OF; NULL: none */
    bool is_tried, is_updating, needs_event_time; /* the planner's: see plan_try_source() */
};

struct item {
    struct item *next;
    struct node *value;
    struct bytes alias, spelling;
};

struct order {
    struct order *next;
    struct node *value;
    bool descending;
    bool places_nulls; /* NULLS FIRST or NULLS LAST */
};

/* The first clause of a SELECT that a stream without an end does not allow. */
enum needs_end {
    NEEDS_NO_END,
    NEEDS_END_OFFSET,
    NEEDS_END_FOLLOWING,
    NEEDS_END_UNION,
    NEEDS_END_SET,
    NEEDS_END_IN,
    NEEDS_END_SUBQUERY
};
enum set_operation { SET_NONE, SET_INTERSECT, SET_EXCEPT };

struct select {
    size_t size; /* nodes of its expressions, and of the queries within */
    struct place place;
    bool distinct;
    struct item *items;
    struct source *from;
    struct node *where, *having, *qualify;
    struct time_window *window; /* of GROUP BY, or the WINDOW clause */
    bool emits_final, has_limit;
    uint32_t limit, offset;
    struct nodes group;
    struct place group_place;
    struct nodes partition; /* PARTITION BY: the partition key of the results */
    struct window *stagger; /* WINDOWED BY STAGGER: its partition is the group */
    struct window *windows;
    struct order *order;
    int64_t within_ms;             /* ORDER BY … WITHIN INTERVAL */
    struct select *union_all;      /* the next part */
    const struct item *rank_terms; /* the first item that the planner has added for a top N */
    /* For an input that ends: */
    enum needs_end needs_end;
    struct place needs_end_place;
    struct nodes subqueries; /* of its expressions */
    bool has_subquery_in_from;
    /* It reads the UNION ALL of both sides, with a last column that is true for the right one. */
    enum set_operation set;
    const struct select *in_final; /* takes the place of this union, and is sorted as a whole */
};

/* The part of a record from which a column is read. */
enum record_part {
    PART_VALUE,
    PART_KEY_FIELD, /* a field of the key, or all of it, by record_format.key_format */
    PART_KEY_BYTES,
    PART_CREATE_TIME,
    PART_PARTITION,
    PART_OFFSET,
    PART_HEADERS,
    PART_HEADER,
    PART_TOMBSTONE, /* whether the value is null */
    PART_TOPIC,     /* only in a definition: the planner makes a constant of it */
};

struct definition {
    struct definition *next;
    struct place place;
    struct bytes name, spelling;
    struct node *computed; /* name AS expression */
    bool is_metadata;      /* `computed` or `mapping` is a property of the record */
    bool is_virtual;       /* which is only read */
    /* It counts only without `computed`. Where the parser sets both, as for METADATA FROM 'timestamp',
     * the planner removes `computed` if the table declares a topic. */
    enum record_part part;
    struct bytes part_name; /* of a header, or of a field of the key */
    bool is_in_key; /* of PART_VALUE: the key has it too, and is read if the value lacks it */
    bool is_hidden; /* the planner has added it, and SELECT * leaves it out */
    struct type type;
    bool not_null;
    bool is_instant;            /* a TIMESTAMP with a time zone */
    bool is_unquoted;           /* its name has become upper case */
    struct bytes mapping;       /* '$.path' of an input's column */
    uint32_t start, characters; /* of FIXED_COLUMN_LOG_PARSE: from 1; 0 characters: to the end */
};

/* What ARRAY<…>, MAP<…> or ROW<…> declares. */
struct json_shape {
    bool is_object;            /* a map or a row */
    struct type element;       /* of an array or a map; else TYPE_NULL */
    struct type key;           /* of a map */
    struct definition *fields; /* of a row */
    bool is_instant;           /* of the element */
    bool is_used;
};
/* From SQL_RULES_2 on, equal shapes are one type. False: there are SQL_SHAPES_MAX already. */
bool shape_add(struct json_shape *shapes, struct json_shape shape, enum sql_rules rules,
               struct type *out);
const struct definition *shape_field(const struct json_shape *row, struct bytes name); /* or NULL */
/* Rows convert by name, unless a name of `to` is missing and both have as many fields. */
bool shape_converts_by_position(const struct json_shape *from, const struct json_shape *to);

/* WATERMARK FOR time AS time - lateness [IDLE …] [FUTURE …] */
struct event_time {
    struct node *time; /* NULL: there is no such clause */
    int64_t lateness_ms;
    int64_t idle_ms, future_ms; /* 0: never, no limit */
    bool has_idle, has_future;  /* IDLE or FUTURE is given, if only as NONE */
    bool is_option;             /* WITH (TIMESTAMP = …): `time` is an expression, not a column */
    bool is_implicit;           /* with `is_option`: it is the create time, and no clause says so */
};
/* Without `has_future`. It is the limit only in a text of an earlier release: see ahead_limit(). */
#define FUTURE_DEFAULT_MS MS_HOUR

/* Of WITH ('name' = 'value', …). */
struct table_option {
    struct table_option *next;
    struct place place;
    struct bytes name, value;
};

enum record_kind { RECORD_JSON, RECORD_CSV, RECORD_RAW };
enum partitioner { PARTITIONER_ROW, PARTITIONER_RANDOM, PARTITIONER_FIXED };
#define DELETED_FIELD "__deleted"
/* How the key of a tombstone names its row. */
enum tombstone_keys {
    TOMBSTONE_KEYS_TEXT, /* only as the text PARTITION_KEY, which the plan falls back on */
    TOMBSTONE_KEYS_READ, /* as lib/record/key.h reads it */
    /* In both ways, because ksqlDB's rows take that text as their key if they lack the field. */
    TOMBSTONE_KEYS_BOTH,
    TOMBSTONE_KEYS_PLAIN, /* the key is computed from fields, so all but plain text is an error */
};
enum key_format {
    KEY_FORMAT_UNSTATED, /* only tombstones read the key: see enum tombstone_keys */
    KEY_FORMAT_KSQLDB,   /* ksqlDB's KAFKA: text, or a number as Kafka's serializers write it */
    KEY_FORMAT_RAW,      /* Flink's: the same, but a number is never text */
    KEY_FORMAT_JSON,
    KEY_FORMAT_SCHEMA, /* as has_schema */
};
struct record_format {
    enum record_kind kind;
    struct bytes row_path;                 /* {NULL, 0}: "$" */
    struct bytes delimiter, row_delimiter; /* ditto: "," and a line end */
    bool has_header;                       /* of CSV: the first line has the columns' names */
    bool has_tombstones; /* a record that is empty or null counts as one with DELETED_FIELD true */
    enum tombstone_keys tombstone_keys;
    const struct bytes *key_names; /* of the PRIMARY KEY, unless TOMBSTONE_KEYS_TEXT */
    size_t key_count;
    bool has_gzip;      /* records may be compressed */
    bool is_debezium;   /* of JSON: records are change events */
    bool nulls_misfits; /* a field that does not fit its column is NULL, and no error */
    bool has_options;   /* it was declared by WITH (…), which hints then refer to */
    bool
        has_parts; /* it is read with the record's key, headers and create time: see record_parts */
    bool has_schema; /* of JSON: values become JSON only by a registry's schema */
    enum key_format key_format;
    /* Of an output: */
    bool has_iso_times;
    bool writes_tombstones;  /* a deletion is a record without a value */
    bool omits_key;          /* the columns of the key are not in the value */
    struct bytes key_prefix; /* the names of the key's fields are those of the columns without it */
    bool has_raw_bytes;      /* in CSV, as under SQL_RULES_1; no reader takes them */
    enum partitioner partitioner;
    struct bytes key_delimiter; /* {NULL, 0}: "|" */
};

/* For checksums. The formats of 1.0 keep their numbers. Gzip does not count, since it changes no row of a plain record: adding it keeps the state. */
static inline uint32_t record_format_number(const struct record_format *format)
{
    uint32_t key = format->key_format > KEY_FORMAT_KSQLDB ? format->key_format : 0;
    return format->has_header + 2U * format->kind + 8U * format->is_debezium +
           32U * format->has_schema + 64U * format->omits_key + 128U * key;
}

/* A schema registry, as the text selects it. With neither name nor URL, it is the cluster's only one. */
struct registry_choice {
    struct place place; /* of an input that needs it; line 0: none does */
    struct bytes name, url;
};

enum statement_kind {
    STATEMENT_STREAM,
    STATEMENT_PUMP,
    STATEMENT_INPUT,
    STATEMENT_TABLE,
    STATEMENT_OUTPUT,
    STATEMENT_FUNCTION,
    STATEMENT_DROP,
    STATEMENT_SELECT,
    STATEMENT_VIEW,      /* also CREATE STREAM … AS SELECT */
    STATEMENT_CONNECTOR, /* CREATE TABLE: its use makes it an input, a table or a stream */
};
/* The two read the same syntax, but name columns and bound joins differently. */
enum dialect { DIALECT_EITHER, DIALECT_KINESIS, DIALECT_STANDARD };
enum start { START_LAST, START_NOW, START_TRIM_HORIZON, START_AT_TIME };
enum input_order { ORDER_UNSAID, ORDER_BY_SHARD, ORDER_IN_ORDER };
enum deletions { DELETIONS_UNSPECIFIED, DELETIONS_WRITTEN, DELETIONS_OMITTED };
/* How an output writes a deletion. The letters are stored: see plan_given.forms. */
enum deletion_form { FORM_OPEN = 0, FORM_NONE = 'n', FORM_ROWS = 'r', FORM_TOMBSTONES = 't' };

struct statement {
    struct statement *next;
    enum statement_kind kind;
    enum statement_kind dropped;
    struct place place, name_place, target_place;
    enum dialect dialect;
    bool emits_changes;           /* it says EMIT CHANGES */
    bool replace, is_conditional; /* OR REPLACE; IF [NOT] EXISTS */
    bool is_materialized;         /* of a view: it is a stream, too */
    bool is_read_only;            /* CREATE SOURCE STREAM */
    struct event_time event_time;
    struct table_option *options;
    struct bytes name;
    struct definition *columns; /* of streams, inputs and tables; parameters of functions */
    struct bytes target;        /* of a pump: the stream; of an output: the stream of the cluster */
    struct nodes names;         /* columns of INSERT INTO s (…), or of KEY (…) */
    bool has_primary_key;       /* `names` are that of a table whose rows are in a stream */
    struct nodes partition;     /* PARTITIONED BY */
    enum deletions deletions;
    enum deletion_form form; /* as the text or the stored output has it; FORM_OPEN: neither does */
    bool is_topic;           /* of an output: it is declared for Kafka */
    bool states_deletions;   /* it has the option */
    bool declares_deletion;  /* one of its own columns is DELETED_FIELD */
    struct select *select;
    struct record_format format;
    /* Only for plan_given.describe: */
    struct registry_choice registry;
    struct bytes column_text; /* "a INT, b ARRAY<STRING>" */
    enum start start;
    int64_t start_ms; /* of START_AT_TIME */
    enum input_order order;
    struct type type; /* that a function returns */
    int64_t ttl_ms;   /* of the last SET 'table.exec.state.ttl' before it; 0: none */
    struct node *body;
    bool null_on_null; /* RETURNS NULL ON NULL INPUT */
};

struct script {
    struct statement *statements; /* in order */
    bool has_standard;            /* some statement is DIALECT_STANDARD */
    bool is_ksqldb;               /* it has options that only ksqlDB has */
    struct place ttl_place;       /* where a TTL was last set; line 0: nowhere */
    bool is_flink;                /* it has the option 'connector' */
    bool has_other_time_digits;   /* a TIMESTAMP is not TIMESTAMP(3) */
    bool counts_seconds;          /* it has a multiple of 3600, or multiplies or divides by 60 */
    bool scales_seconds;      /* it has a multiple of 86400, or one of 60 as a factor or divisor */
    bool has_misread_join;    /* before SQL_RULES_3: ANTI or a similar word became an alias */
    struct place first_float; /* line 0: no type is FLOAT or REAL */
    bool has_short_column;    /* of standard SQL, with a length that cut text before SQL_RULES_9 */
    struct place changing_hint; /* the last that would change Flink's results; line 0: none */
    struct place no_grace; /* the last window or WITHIN of ksqlDB without GRACE PERIOD; likewise */
    bool has_grace;
    /* Words that the text has somewhere, so that inputs get only the hidden columns that it may need: */
    bool uses_rowtime;         /* ROWTIME, WINDOW or WITHIN */
    bool uses_dollar_rowtime;  /* `$rowtime` */
    bool uses_position;        /* ROWPARTITION or ROWOFFSET */
    struct place setting;      /* of the last SET of a client's setting; line 0: there is none */
    enum start default_start;  /* by SET 'auto.offset.reset' */
    int64_t grace_ms;          /* the longest GRACE PERIOD */
    struct json_shape *shapes; /* by the number in type_json(); the planner adds some */
};

/* Errors are added, up to one for each statement. NULL: the text is too long, or the arena has failed. */
struct script *sql_parse(struct bytes code, enum sql_rules rules, struct arena *arena,
                         struct sql_errors *errors);

/* "5 minutes", "1 h 30 min". False: it is no duration. */
bool sql_parse_duration(struct bytes text, int64_t *out_ms);

/* How to call a function that the parser expresses by others; NULL: it is none of them. */
const char *sql_function_usage(struct bytes name);

/* The columns of statement.column_text. Their shapes are added to the script's. */
struct definition *sql_parse_stated_columns(struct bytes text, enum sql_rules rules,
                                            struct script *script, struct arena *arena,
                                            struct sql_errors *errors);

/* The columns of a text such as 'name TYPE VARCHAR(8), n TYPE INTEGER START 9 FOR 4'. */
struct definition *sql_parse_columns(struct bytes text, enum sql_rules rules, struct arena *arena,
                                     struct sql_errors *errors);
