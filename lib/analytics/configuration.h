/* An SQL application as Kinesis Data Analytics configures it: its code, and beside the code its input,
 * outputs and reference data. The API (broker/gateway/analytics) and `weirctl sql import` turn that
 * into Weir's SQL.
 *
 * A configuration is a tree of the shape in configuration.def. Pure. Results live in the arena and
 * borrow from the arguments; the caller checks the arena for failure. */
#pragma once

#include "base/status.h"
#include "lib/aws/tree.h"

#define TEXT_NO_PREPROCESSING \
    "InputProcessingConfiguration is not supported. Let the function write to a second stream, and use that as the input."

/* The lists of a configuration whose items have ids. */
struct configuration_list {
    const char *name, *item, *id; /* "Outputs", "Output", "OutputId" */
};
enum { LIST_INPUTS, LIST_OUTPUTS, LIST_REFERENCES, LIST_LOGGING, CONFIGURATION_LISTS };
extern const struct configuration_list configuration_lists[CONFIGURATION_LISTS];

/* A copy of a request or a description, of either version of the API, with the member names and the
 * nesting of a configuration. NULL: an object has more members than any of the API. */
struct value *configuration_normalize(struct arena *arena, const struct value *any);

/* Applies a normalized UpdateApplication. NOT_FOUND: it names an id that does not exist. */
NODISCARD enum status configuration_update(struct arena *arena, struct value *configuration,
                                           const struct value *update, struct error *error);

/* Replaces *configuration by a valid copy with the next ApplicationVersionId, ids for new items, and
 * no unknown members. INVALID; UNSUPPORTED, with what to do instead. */
NODISCARD enum status configuration_commit(struct arena *arena, struct value **configuration,
                                           struct error *error);

/* A copy of a list in which no item has `key` as its `member`. */
struct value *configuration_without(struct arena *arena, const struct value *list,
                                    const char *member, struct bytes key);

/* The stream behind the ARN of a Kinesis or Firehose stream; empty for any other text. */
struct bytes configuration_stream(struct arena *arena, struct bytes arn);

/* ---- sql.c ---- */

struct configuration_sql {
    struct bytes text;
    size_t code_offset; /* ApplicationCode stands there unchanged */
};

/* Of a committed configuration. A reference table is the file that its S3 key ends with. INVALID. */
NODISCARD enum status configuration_to_sql(struct arena *arena, const struct value *configuration,
                                           struct configuration_sql *out, struct error *error);

/* The member "api" of an application's definition, beside this SQL. A draft has no SQL. */
struct bytes configuration_save(struct arena *arena, const struct value *configuration,
                                struct configuration_sql sql);
/* The reverse. SQL that was written or replaced by other means is all ApplicationCode. */
struct value *configuration_load(struct arena *arena, struct bytes api, struct bytes sql);

/* ---- template.c ---- */

/* The normalized application of a CloudFormation template. Parameters have their defaults, and a
 * resource without a name has its logical id. INVALID: there is not exactly one application. */
NODISCARD enum status configuration_from_template(struct arena *arena, const struct value *template,
                                                  struct value **out, struct error *error);
