/* The findings of a health check. Pure. */
#pragma once

#include "base/json.h"

enum { JUDGE_FINDINGS_MAX = 64, JUDGE_TEXT_BYTES = 400, JUDGE_NAME_BYTES = 260 };

struct judge_finding {
    bool is_problem; /* somebody has to act now; else it is a warning */
    bool stops;      /* a problem because of which records are refused or cannot be read now */
    char what[JUDGE_TEXT_BYTES], todo[JUDGE_TEXT_BYTES];
    const char *code; /* "broker_down": stable, unlike the sentences */
    const char *
        kind; /* of its subject: cluster, broker, controller, stream, app, group, delivery, sql, queue or topic */
    char name[JUDGE_NAME_BYTES];    /* of its subject; "": no single one */
    char command[JUDGE_TEXT_BYTES]; /* that fixes it or shows more; or "" */
};

struct judge {
    size_t count, left_out;   /* more than fit */
    bool has_unjudged_shards; /* a broker with replicas is awaited, or a probe of one timed out */
    struct judge_finding finding[JUDGE_FINDINGS_MAX];
};

/* The index of one with the same code and subject; judge->count if there is none. */
size_t judge_find(const struct judge *judge, const struct judge_finding *like);

/* Adds its members to the object that `json` is in. */
void finding_write(const struct judge_finding *finding, struct json *json);
