/* The interface, described once: api.def names every shape and every operation, and from it follow
 * decoding, validation, encoding and the table of docs/using/kinesis.md. Adding an operation is one
 * description there and one handler. That file is Kinesis's; other services have one in their own
 * folder, in the same language (api_begin.def).
 *
 * Constant data: any thread. */
#pragma once

#include "base/bytes.h"

enum shape_type {
    SHAPE_STRUCTURE,
    SHAPE_LIST,
    SHAPE_MAP,
    SHAPE_STRING,
    SHAPE_BLOB,
    SHAPE_INTEGER, /* 32 bits: larger numbers become the largest */
    SHAPE_LONG,
    SHAPE_BOOLEAN,
    SHAPE_TIMESTAMP,
    SHAPE_DOUBLE,
    SHAPE_DOCUMENT, /* any value, not validated; in JSON only */
};

/* What a string must look like; the text of each is in validate_pattern.c. */
enum pattern {
    PATTERN_NONE,
    PATTERN_NAME,
    PATTERN_HASH_KEY,
    PATTERN_SEQUENCE_NUMBER,
    PATTERN_STREAM_ARN,
    PATTERN_CONSUMER_ARN,
    PATTERN_RESOURCE_ARN,
    PATTERN_STREAM_ID,
    PATTERN_CHANNEL_ARN,
    PATTERN_QUEUE_ARN,
    PATTERN_RECORD_ID,
    PATTERN_ROLE_ARN, /* from here on made of pieces: validate_pieces.c */
    PATTERN_SCHEMA_ARN,
    PATTERN_BUCKET_ARN,
    PATTERN_TABLE_BUCKET_ARN,
    PATTERN_ACCOUNT,
    PATTERN_ERROR_PREFIX,
    PATTERN_KEY_TEMPLATE,
    PATTERN_TABLE_NAME,
    PATTERN_SOURCE_NAME,
    PATTERN_LOG_GROUP,
    PATTERN_LOG_STREAM,
};

/* A pattern that one service defines for itself. */
struct own_pattern {
    const char *text;                   /* the regular expression, as messages show it */
    bool (*matches)(struct bytes text); /* all of the text; must be linear in its length */
};

struct shape;

struct shape_member {
    const char *name; /* "StreamName" */
    const struct shape *shape;
    bool required;
};

enum { SHAPE_NO_LIMIT = -1 };

struct shape {
    const char *name;
    enum shape_type type;
    enum pattern pattern;
    const struct own_pattern *own_pattern; /* instead of `pattern`; may be NULL */
    int64_t min, max;         /* of the value, the characters, bytes or items; or SHAPE_NO_LIMIT */
    const char *const *words; /* what an enumeration allows, up to NULL; NULL: not one */
    const struct shape *key, *element; /* of a map, of a map or a list */
    /* Of a list: its only item may stand without brackets; of a structure: its first member,
     * without braces and name. */
    bool may_be_alone;
    bool is_literal; /* of a string: numbers and truth values are taken as they are written */
    bool is_lenient; /* of a number in JSON: a value of another type counts as null */
    /* Of a document: decoded as a VALUE_BLOB with its JSON text, not as a tree. Of a string in
     * JSON: it may be invalid UTF-8, and is if it had an invalid escape. */
    bool is_raw;
    /* Of a list or a map: what forms call its items in place of the member's name; may be NULL. */
    const char *flat_name;
    const char *package; /* of a structure: messages put it before the name; may be NULL */
    const struct shape_member *members; /* of a structure */
    uint32_t member_count;
};

/* NULL: the structure has no such member. */
const struct shape_member *shape_member(const struct shape *structure, struct bytes name);

/* What an operation works on, for the policies that will decide about it. */
enum api_resource {
    API_RESOURCE_STREAM,
    API_RESOURCE_CONSUMER,
    API_RESOURCE_EITHER, /* ResourceARN names one of the two, or a queue */
    API_RESOURCE_QUEUE,
    API_RESOURCE_ACCOUNT,
};

enum api_answer {
    API_ANSWER_EMPTY,     /* 200 without a body */
    API_ANSWER_STRUCTURE, /* 200 with the output */
    API_ANSWER_EVENTS,    /* 200 and an event stream; `output` is the shape of one event */
};

struct api_operation {
    const char *name;   /* "PutRecord" */
    const char *action; /* "kinesis:PutRecord" */
    const struct shape *input, *output;
    enum api_answer answer;
    enum api_resource resource;
    /* Calls a second that AWS admits, for an account or for each of its streams; 0 where it
     * publishes none or limits by shard. */
    uint32_t rate;
    enum api_per { API_PER_ACCOUNT, API_PER_STREAM } per;
};

/* API_PutRecord: an index into the table. */
enum api_operation_id {
#define OPERATION(name, handler, input, output, answer, resource, rate, per) API_##name,
#include "lib/aws/api.def"
    API_OPERATIONS
};

extern const struct api_operation api_operations[API_OPERATIONS];

/* api_shape_PutRecordInput */
#define API_SHAPE(name) api_shape_##name
#include "lib/aws/api_declare.def"

#include "lib/aws/api.def"

/* The operation that X-Amz-Target names ("Kinesis_20131202.PutRecord"); API_OPERATIONS when the
 * service or the operation is unknown. */
enum api_operation_id api_operation_find(struct bytes target);
