/* Answers of IAM's operations, as XML for AWS's clients or as JSON for ours: the same calls write
 * either. Memory that runs out is noticed at the end: `failed`. Pure. */
#pragma once

#include "base/json.h"
#include "lib/aws/xml.h"

enum { ANSWER_DEPTH_MAX = 12 };

struct answer {
    bool is_json, failed;
    struct buf xml;    /* the elements of the result, without the envelope */
    struct xml writer; /* of `xml` */
    struct json json;
    bool is_list[ANSWER_DEPTH_MAX];
    unsigned depth;
};

/* `name` is NULL in lists. */
void answer_object(struct answer *answer, const char *name);
void answer_list(struct answer *answer, const char *name);
void answer_end(struct answer *answer); /* of the newest object or list */
void answer_text(struct answer *answer, const char *name, const char *text);
void answer_number(struct answer *answer, const char *name, uint64_t value);
void answer_bool(struct answer *answer, const char *name, bool value);
/* "2026-12-23T04:00:00Z" */
void answer_time(struct answer *answer, const char *name, uint64_t time_ms);
/* A policy: in XML encoded as in a URL, as AWS does it; in JSON the object itself. */
void answer_document(struct answer *answer, const char *name, const char *text);

void answer_release(struct answer *answer);
