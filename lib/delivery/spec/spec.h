/* What a definition of the kind `delivery` says, and its form: JSON, checked when it is made and
 * again by whoever runs it. A member that is not known is refused: a newer definition must not be
 * half followed. Any thread; nothing changes after spec_parse(). */
#pragma once

#include "base/json.h"
#include "lib/delivery/name/prefix.h"
#include "lib/delivery/spec/compression.h"
#include "lib/record/file/objects.h"

#define SPEC_KIND        "delivery"
#define SPEC_TEST_KIND   "delivery-test" /* of its name: workers try its target, and report */
#define SPEC_TEST_CAVEAT "ok, but " /* begins such a report if the delivery works all the same */
#define SPEC_SCHEMA_KIND \
    "schema" /* {"columns": "ts timestamp, ..."}, for conversions by their name */
#define SPEC_REDRIVE_KIND "delivery-redrive" /* of its name: its errors are put again */
#define SPEC_RELEASE_KIND "delivery-release" /* of its name: struct release_order */
#define SPEC_APPLICATION  "delivery."        /* and its name: the consumer application */

/* The keys of a definition with `routes`. */
#define SPEC_ROUTE_DATABASE  "destinationDatabaseName"
#define SPEC_ROUTE_TABLE     "destinationTableName"
#define SPEC_ROUTE_OPERATION "operation"

enum {
    SPEC_NAME_BYTES = 129,
    SPEC_BUCKET_BYTES = 256,
    SPEC_EXTENSION_BYTES = 129,
    SPEC_DELIMITER_BYTES = 65,
    SPEC_KEYS_MAX = 50,
    SPEC_ROUTE_KEYS = 3,
    SPEC_UNIQUE_KEYS_MAX = 32,
    SPEC_QUERY_BYTES = 5121,
    SPEC_PATH_BYTES = 1025,
    SPEC_COLUMNS_BYTES = 32768,
    SPEC_TABLE_BYTES = 513,
    SPEC_TABLES_MAX = 32,
    SPEC_TABLES_BYTES = 8192,
    SPEC_KMS_KEY_BYTES = 2049,
    SPEC_TEXT_BYTES = 4097, /* of what the interface of Firehose passes on as it is */
    SPEC_SIZE_DEFAULT = 64 * 1024 * 1024,
    SPEC_SIZE_MAX = 1024 * 1024 * 1024,
    SPEC_INTERVAL_DEFAULT_MS = 60 * 1000,
    SPEC_INTERVAL_MAX_MS = 24 * 60 * 60 * 1000,
    SPEC_BATCH_MAX = 10000,
    SPEC_QUEUE_BATCH_MAX = 1000,
    SPEC_CONCURRENCY_MAX = 256,
    SPEC_PARALLELIZATION_MAX = 10,
    SPEC_RETRY_DELAY_MAX_MS = 11 * 60 * 60 * 1000, /* a queue hides a message for up to 12 hours */
};

enum spec_from { SPEC_TRIM_HORIZON, SPEC_LATEST, SPEC_AT_TIMESTAMP };

/* Behind which records the delimiter is written. */
enum spec_delimit { SPEC_DELIMIT_MISSING, SPEC_DELIMIT_ALWAYS, SPEC_DELIMIT_NEVER };

/* What a record is taken apart into. */
enum spec_split { SPEC_SPLIT_NONE, SPEC_SPLIT_JSON, SPEC_SPLIT_DELIMITER };

/* What rows are written as. */
enum spec_file { SPEC_PARQUET, SPEC_ORC };

/* What is behind the name of a search index: the time of a record, in UTC. */
enum spec_rotation {
    SPEC_ROTATE_NEVER,
    SPEC_ROTATE_HOURLY,
    SPEC_ROTATE_DAILY,
    SPEC_ROTATE_WEEKLY,
    SPEC_ROTATE_MONTHLY,
};

/* What records are packed in when they come. */
enum spec_unpack {
    SPEC_UNPACK_NOTHING,
    SPEC_UNPACK_GZIP,
    SPEC_UNPACK_LOGS, /* gzip, and in it the messages of CloudWatch Logs, each a record */
};

/* A partition key: where its value stands in a record that is JSON; no path: the function says it. */
struct spec_key {
    char name[SPEC_NAME_BYTES];
    char path[SPEC_PATH_BYTES]; /* lib/delivery/spec/path.h, or an expression: expression.h */
    bool is_expression;         /* spec_parse() says so */
};

struct spec {
    char source[SPEC_NAME_BYTES]; /* the stream */
    char target[SPEC_NAME_BYTES];
    char bucket[SPEC_BUCKET_BYTES];      /* of a store; "" for folders */
    char kms_key[SPEC_KMS_KEY_BYTES];    /* the store encrypts objects with it (SSE-KMS); "": no */
    char storage_class[SPEC_NAME_BYTES]; /* of objects with data; "": the store's default */
    char prefix[PREFIX_BYTES_MAX + 1], error_prefix[PREFIX_BYTES_MAX + 1];
    char time_zone[ZONE_NAME_BYTES];
    char extension[SPEC_EXTENSION_BYTES]; /* "": the format's */
    char delimiter[SPEC_DELIMITER_BYTES]; /* text without a zero in it */
    char splitter[SPEC_DELIMITER_BYTES];  /* of SPEC_SPLIT_DELIMITER */
    char columns[SPEC_COLUMNS_BYTES];     /* records become rows of such files: parquet/columns.h */
    /* Nobody has chosen the columns, so they follow the records: lib/record/evolve.h. */
    bool infers_columns;
    bool alters_table; /* an update has set the columns, and so wants them in the existing table */
    enum spec_file file;               /* or of others */
    uint64_t stripe_bytes, group_rows; /* of ORC files; 0: the default */
    uint64_t dictionary_permille;      /* ditto: how many texts may differ for a dictionary */
    bool no_dictionary, orc_0_11;      /* ditto */
    /* Its Parquet files have `timestamp` in milliseconds, as those of releases up to 557dabd.
     * spec_parse() says so of a definition without the member "microseconds"; an update keeps it. */
    bool keeps_milliseconds, has_microseconds;
    /* How records are read into the columns: struct column_options. */
    char members[SPEC_TEXT_BYTES], time_formats[SPEC_PATH_BYTES];
    bool case_sensitive, convert_dots;
    enum format_kind format;
    enum spec_from from;
    uint64_t from_ms;
    uint64_t until_ms; /* of a repeat: records that arrived then or later are left out; 0: none */
    uint64_t size, records, interval_ms; /* a window is cut when it has as much */
    enum spec_delimit delimit;
    enum spec_split split;
    struct spec_key keys[SPEC_KEYS_MAX];
    size_t key_count;
    bool has_expressions; /* among the keys; spec_parse() says so */

    char query[SPEC_QUERY_BYTES]; /* of jq: the keys' paths start at its result; "": none */
    bool keys_are_folders;        /* a slash in a key's value stays a slash */

    /* Of targets that take records and not objects. */
    char table[SPEC_TABLE_BYTES]; /* of a database; of a search service: the index */
    char into[SPEC_NAME_BYTES];   /* of another cluster: the stream */
    bool as_messages;             /* it was created for a queue or a topic */
    enum spec_rotation rotation;
    bool no_ids;       /* documents get ids of the search service's own */
    bool envelopes;    /* to Splunk: the records are its events already */
    uint64_t retry_ms; /* then what is refused is rejected; 0: time alone rejects nothing */
    uint64_t ack_ms;   /* Splunk acknowledges within it; 0: 3 minutes */
    char attributes[SPEC_TEXT_BYTES];    /* of an HTTP endpoint: a header's JSON */
    char table_columns[SPEC_TEXT_BYTES]; /* of Redshift's COPY */
    char copy_options[SPEC_TEXT_BYTES];  /* ditto */

    /* Of PostgreSQL and Iceberg: "a,b", the columns by which records replace and delete rows. */
    char unique_keys[SPEC_PATH_BYTES];
    /* Of Iceberg, where `table` is NAMESPACE.TABLE. A missing table is created with `columns`, which
     * are inferred if there are none, and partitioned by "day(ts),bucket(16,id),region". */
    char partition_by[SPEC_PATH_BYTES];
    char location[SPEC_PATH_BYTES]; /* of Firehose: below it, instead of the target's location */
    bool no_create;                 /* a missing table is an error */
    bool
        routes; /* of Firehose: `keys` name the table and operation of a record, and no partition */
    char tables[SPEC_TABLES_BYTES]; /* if it routes to several: tables.h */

    /* Where errors go when the target is no store of objects, Redshift's files, and, if wanted, all
     * records as they came. */
    char backup[SPEC_NAME_BYTES]; /* a target; "": there is none */
    char backup_bucket[SPEC_BUCKET_BYTES], backup_prefix[PREFIX_BYTES_MAX + 1];
    char backup_kms_key[SPEC_KMS_KEY_BYTES];
    enum format_kind backup_format;
    bool backup_all;

    /* The target is a function that is invoked with batches, as by Lambda. */
    bool invokes;
    bool from_queue; /* `source` is a queue */
    uint64_t batch;
    uint64_t concurrency, retry_delay_ms; /* from a queue */
    char filter[SPEC_TEXT_BYTES];         /* an SNS filter policy for the data; "": none */
    bool has_patterns;                    /* the mapping's FilterCriteria apply in its place */
    uint64_t parallelization; /* invocations of a shard at a time, by partition key; 0: one */
    bool whole_batches;       /* batchItemFailures in a response do not count */
    bool has_mapping;         /* Lambda's API has made it, and keeps its own view beside this */

    /* Only of a mapping from a stream: when it gives records up. */
    uint64_t batch_tries, max_age_ms;        /* 0: no limit */
    bool bisects;                            /* a batch that fails is halved, which is no try */
    char failure_queue[SPEC_NAME_BYTES];     /* is told where those records are; "": none */
    char failure_topic[SPEC_NAME_BYTES * 2]; /* the same */
    char function_arn[SPEC_NAME_BYTES * 2];  /* of any mapping, with its alias */

    /* Which function is invoked or passed through, if its target stands for several; else "". */
    char function_name[SPEC_NAME_BYTES];

    char registry[SPEC_NAME_BYTES]; /* a target: its schemas decode keys and values; "": none */
    enum spec_unpack unpack;
    enum input_format input; /* unpacked records become JSON objects, instead of being split */
    char metadata[SPEC_TEXT_BYTES];  /* columns from the records' details: metadata.h */
    bool details;                    /* a function's event has each record's details */
    char input_delimiter[2];         /* of CSV; "": as in struct input_options */
    char function[SPEC_NAME_BYTES];  /* a target: the records pass through it */
    uint64_t function_tries;         /* 0: for ever */
    uint64_t function_bytes;         /* of a call; 0: 1 MiB */
    char arn[SPEC_NAME_BYTES * 2];   /* as functions and endpoints know it; "": its name */
    struct time_units *time_units;   /* not stored: a worker's plan sets and owns it */
    const struct filter *row_filter; /* ditto: `filter`, unless it `invokes`; NULL: none */
    bool names_are_keys;             /* the prefix has the whole name but for its unique part */
    bool has_channel; /* a channel of the Kinesis interface has made it, and is kept beside this */
    bool
        own_target; /* `target` is of the kind TARGET_OWN_KIND, made by the interface of Firehose */
    bool
        has_api; /* the interface of Firehose has made it, and keeps its own view of it beside this */
};

/* With all defaults. */
void spec_init(struct spec *spec);

/* INVALID with a sentence for whoever defines it. */
NODISCARD enum status spec_check(const struct spec *spec, struct error *error);

/* Sets the partition keys from "KEY=PATH,KEY=PATH"; a comma in quotes or brackets is the path's.
 * INVALID with a sentence. */
NODISCARD enum status spec_parse_keys(const char *text, struct spec *out, struct error *error);

/* The names in `unique_keys`, which they point into, without the spaces around them. Returns their
 * count. spec_check() rejects empty, repeated and too many names. */
size_t spec_unique_keys(const struct spec *spec, struct bytes out[SPEC_UNIQUE_KEYS_MAX]);

/* Of lib/record/columns.h, whose names collide with those of SQL. */
struct columns;
struct column_options;

/* How its records are read into columns. It borrows from the definition. */
struct column_options spec_column_options(const struct spec *spec);
/* Whether the user has declared a column of dates or timestamps, and no format for it. */
bool spec_has_unstated_times(const struct spec *spec);
/* The definition's columns, which it has. As columns_parse(). */
NODISCARD enum status spec_columns(const struct spec *spec, struct columns *out,
                                   struct error *error);

void spec_write(const struct spec *spec, struct json *json);
/* Parses and checks. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status spec_parse(struct bytes body, struct spec *out, struct error *error);

static inline bool spec_uses_details(const struct spec *spec)
{
    return spec->details || spec->metadata[0] != '\0';
}

/* Whether its records keep their partition keys, and each key its order. */
static inline bool spec_keeps_keys(const struct spec *spec)
{
    return spec->into[0] != '\0' || spec->as_messages;
}

static inline bool spec_has_several_tables(const struct spec *spec)
{
    return spec->tables[0] != '\0';
}

/* Whether it looks behind a registry's header. Without a registry, that is so if it needs JSON. */
bool spec_decodes(const struct spec *spec);

/* Whether its rows are the JSON objects of a stream as they were written, under their own names. */
bool spec_keeps_objects(const struct spec *spec);
