/* The XML writer, and the envelope of responses in AWS's query protocol (IAM, STS, CloudWatch).
 *
 *     struct xml xml = xml_writer(&body);
 *     xml_response_begin(&xml, "GetUser", "https://iam.amazonaws.com/doc/2010-05-08/");
 *     xml_result_begin(&xml, "GetUser");
 *     xml_string(&xml, "UserName", name);
 *     xml_end(&xml);
 *     xml_response_end(&xml, request_id);
 *     enum status status = xml_finish(&xml);
 *
 * Element names are the program's own: they are not escaped, and are borrowed until their element
 * ends. Values may be any bytes. Running out of memory is reported once, by xml_finish(). Pure; one
 * thread at a time. */
#pragma once

#include "base/bytes.h"

enum { XML_DEPTH_MAX = 16 }; /* of open elements; deeper nesting is a failed CHECK */

struct xml {
    struct buf *out; /* borrowed; the writer appends to it */
    size_t start;    /* out->size before the first write */
    bool indented;   /* one element a line; set it before the first write */
    bool failed;     /* out of memory: later writes do nothing */
    unsigned depth;
    struct {
        const char *name, *suffix;
    } open[XML_DEPTH_MAX];
};

/* A writer that appends to *out. It owns no memory. */
struct xml xml_writer(struct buf *out);
/* Every element must have ended. NO_MEMORY: the buffer has the size it had at xml_writer(). */
NODISCARD enum status xml_finish(struct xml *xml);

/* Begins an element that contains other elements. */
void xml_begin(struct xml *xml, const char *name);
/* Ends the innermost open element. */
void xml_end(struct xml *xml);

/* An element that contains text. A parser reads back the same text, except that invalid UTF-8 and
 * characters that XML 1.0 forbids become '?'. */
void xml_text(struct xml *xml, const char *name, struct bytes text);
/* xml_text() of a zero-terminated string. */
void xml_string(struct xml *xml, const char *name, const char *text);
/* In base64. */
void xml_base64(struct xml *xml, const char *name, struct bytes bytes);
/* In decimal. */
void xml_number(struct xml *xml, const char *name, uint64_t value);
/* Unix milliseconds, rounded down to the second: "2026-12-23T04:00:00Z". */
void xml_time(struct xml *xml, const char *name, uint64_t time_ms);
/* Inserts the output of another writer as it is. Never for text from a client. */
void xml_fragment(struct xml *xml, struct bytes elements);

/* Begins the root element, <OPERATIONResponse xmlns="...">. */
void xml_response_begin(struct xml *xml, const char *operation, const char *xmlns);
/* Begins <OPERATIONResult>, which xml_end() ends. Operations without output may omit it. */
void xml_result_begin(struct xml *xml, const char *operation);
/* Writes <ResponseMetadata> with the request's id and ends the root element. */
void xml_response_end(struct xml *xml, const char *request_id);
