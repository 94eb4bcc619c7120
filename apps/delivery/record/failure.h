/* Records that could not be processed or delivered, as Firehose keeps them: a line of JSON for each,
 * with the reason. `weirctl delivery redrive` reads them again. Inside the worker, a line ends with a
 * member that says from which item it was made; an error object has the sequence number there. Pure. */
#pragma once

#include "apps/delivery/record/bundle.h"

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
#define FUNCTION_ERROR     "Function.Failed"             /* of FAILED_FUNCTION */
#define WHOLE_RECORD \
    "Delivery.Retried" /* of a line that only carries a source's record into a retry */

struct failure {
    const char *type;        /* one of those above: which members a line has, and their order */
    const char *code, *text; /* the text may have a private part: reason.h */
    struct bytes record;
    struct item item; /* its position and arrival */
    uint64_t attempts, ended_ms;
    const char *document,
        *index; /* of FAILED_SEARCH; of FAILED_FUNCTION, `document` is the eventID */
    struct bytes partition_key; /* of FAILED_FUNCTION */
    struct bytes origin;        /* the record's details, as in origin.h; may be empty */
    const char *function;       /* of FAILED_PROCESSING; NULL: none was asked */

    /* Only of a line that was read. Its text has no marks. */
    bool has_position;           /* else `item` has only the arrival and the sub_sequence */
    size_t public_size;          /* of the text; 0 without a position */
    const char *sequence_number; /* of a line of an error object; or NULL */
};

/* Appends the line. NO_MEMORY. */
NODISCARD enum status failure_write(const struct failure *failure, struct buf *out);

/* Reads such a line, into the arena: the record, its arrival, the code and the text ("" when they are
 * missing), and the document's id (NULL). False: it has no record. */
struct arena;
bool failure_read(struct bytes line, struct arena *arena, struct failure *out);

/* Takes the first line from *lines, and returns it without its end. */
struct bytes failure_take_line(struct bytes *lines);
/* Appends a line of failure_take_line() as an error object has it. `sequence_number` may be NULL.
 * NO_MEMORY. */
NODISCARD enum status failure_publish(struct bytes line, const char *sequence_number,
                                      uint32_t sub_sequence, struct buf *out);
