/* Records that could not be processed or delivered, as Firehose keeps them: a line of JSON for each,
 * with the reason. `weirctl delivery redrive` reads them again. Pure. */
#pragma once

#include "base/bytes.h"

#define FAILED_PROCESSING "processing-failed"
#define FAILED_CONVERSION "format-conversion-failed"
#define FAILED_SEARCH     "AmazonOpenSearchService-failed"
#define FAILED_SPLUNK     "splunk-failed"
#define FAILED_ENDPOINT   "http-endpoint-failed"
#define FAILED_DATABASE   "database-failed"
#define FAILED_FUNCTION   "function-failed"
#define FAILED_ICEBERG    "iceberg-failed"

#define INPUT_FORMAT_ERROR "InputFormat.ParseError"      /* a code of FAILED_PROCESSING */
#define DETAILS_ERROR      "Delivery.DetailsUnavailable" /* another */
#define DECODING_ERROR     "Registry.DecodingFailed"     /* ditto */

struct failure {
    const char *type; /* one of those above: which members a line has, and their order */
    const char *code, *text;
    struct bytes record;
    uint64_t attempts, arrival_ms, ended_ms;
    const char *document,
        *index; /* of FAILED_SEARCH; of FAILED_FUNCTION, `document` is the eventID */
    struct bytes partition_key; /* of FAILED_FUNCTION */
    struct bytes origin;        /* the record's details, as in origin.h; may be empty */
    const char *function;       /* of FAILED_PROCESSING; NULL: none was asked */
};

/* Appends the line. NO_MEMORY. */
NODISCARD enum status failure_write(const struct failure *failure, struct buf *out);

/* Reads such a line, into the arena: the record, its arrival, the code and the text ("" when they are
 * missing), and the document's id (NULL). False: it has no record. */
struct arena;
bool failure_read(struct bytes line, struct arena *arena, struct failure *out);
