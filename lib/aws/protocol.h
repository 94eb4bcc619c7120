/* How a request of AWS's clients is dressed, and how it wants to be told that something is wrong.
 * One service may be spoken to in several ways; Kinesis has its own two in lib/aws/api.h. Pure. */
#pragma once

#include "lib/aws/api_error.h"

enum aws_protocol {
    AWS_JSON_1_0,
    AWS_JSON_1_1,
    AWS_CBOR,  /* smithy-protocol: rpc-v2-cbor */
    AWS_QUERY, /* a form; answers are XML */
};

/* By the headers "smithy-protocol" ({NULL, 0}: none) and "content-type", parameters and case aside.
 * False: none of these. */
bool aws_protocol_of(struct bytes smithy_protocol, struct bytes content_type,
                     enum aws_protocol *out);
/* Of answers. */
const char *aws_protocol_type(enum aws_protocol protocol);

struct aws_fault {
    const char *code; /* "ResourceNotFoundException"; with a '#' it has its prefix already */
    struct bytes text;
    uint16_t http;
    /* Of a service that began with the query protocol: its code there, which SDKs also want in a
     * header of the other protocols. NULL: `code`. */
    const char *query_code;
};

/* What is wrong with a request before its operation runs. The query protocol has other names for
 * the same things. */
struct aws_fault aws_fault_of(enum aws_protocol protocol, const struct api_error *error);

/* Appends the body of the answer. `shape_prefix` stands before the code in __type ("com.amazon…#");
 * NULL: nothing. NO_MEMORY: *out is as before. */
NODISCARD enum status aws_fault_encode(enum aws_protocol protocol, const char *shape_prefix,
                                       const struct aws_fault *fault, const char *request_id,
                                       struct buf *out);

/* ---- forms ---- */

struct form_field {
    struct bytes name, value;
};

struct form {
    const struct form_field *fields; /* in their order */
    uint32_t count;
    bool is_strict; /* for form_decode(): a field that comes twice is an error, not ignored */
};

enum { FORM_FIELDS_MAX = 400000 }; /* of the largest PutMetricData */

/* At least the number of its fields, and 1. */
size_t form_count(struct bytes body);
/* Takes "a=b&c=%20" apart. INVALID: not a form, or more than FORM_FIELDS_MAX fields; NO_MEMORY. */
NODISCARD enum status form_parse(struct bytes body, struct arena *arena, struct form *out);
/* {NULL, 0} when it is not there. */
struct bytes form_get(const struct form *form, const char *name);
/* ISO 8601 as Unix milliseconds; without a zone it is UTC. */
bool form_time(struct bytes text, int64_t *out);

/* The fields as a structure of `shape`:
 *
 *     MetricData.member.2.Unit=Count                  a list
 *     Tags.entry.1.key=a&Tags.entry.1.value=b         a map
 *     TagKey.1=a    Tag.1.Key=a&Tag.1.Value=b         both, flattened (the shape's flat_name)
 *
 * Fields that the shape does not know are ignored. Items count from 1 without gaps, and may come in
 * any order. A map may have empty and repeated keys, and null values. Strings may be any bytes.
 * INVALID, with the name of the field in *out_field; NO_MEMORY. */
struct shape;
struct value;
NODISCARD enum status form_decode(const struct shape *shape, const struct form *form,
                                  struct arena *arena, const struct value **out,
                                  struct bytes *out_field);
