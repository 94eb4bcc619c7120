/* What a worker says of a delivery to the controllers, every two seconds, and weirctl shows. */
#pragma once

#include "base/json.h"

enum { REPORT_TROUBLE_BYTES = 256, REPORT_WORKER_BYTES = 33, REPORT_RECORD_BYTES = 96 };

/* What workers report of themselves is of no definition: their ids, every two seconds. */
#define MEMBERS_DEFINITION UINT64_MAX

enum report_result { REPORT_NOT_INVOKED, REPORT_SUCCEEDED, REPORT_FAILED, REPORT_NO_CONSUMER };

struct report {
    uint64_t shards;                       /* that the worker delivers */
    uint64_t records, bytes;               /* taken, since it began */
    uint64_t objects, object_bytes;        /* written */
    uint64_t last_result;                  /* enum report_result, of invoking its function */
    uint64_t behind_records, behind_bytes; /* not delivered yet */
    uint64_t behind_is_estimate; /* 1: so is the count of its queue, or that is outdated */
    uint64_t behind_ms;          /* age of the oldest of them, about */
    uint64_t gaps;       /* places where records had expired or were lost before they were read */
    uint64_t gap_ms;     /* since the last of them, at least 1; 0: unknown */
    uint64_t rounded;    /* values that a table stored with fewer digits */
    uint64_t skipped;    /* records that a mapping has given up in windows that have not ended */
    uint64_t skipped_ms; /* since the last of them */
    uint64_t snapshots, manifests;      /* of an Iceberg table, at the worker's last commit */
    char trouble[REPORT_TROUBLE_BYTES]; /* what is tried again, and why; "" */
    char worker[REPORT_WORKER_BYTES];   /* the id of its process */
};

/* One object, without the gaps and rounded values. */
void report_write(const struct report *report, struct json *json);
/* For the controllers: those follow in a second object. */
void report_write_whole(const struct report *report, struct json *json);
/* INVALID, NO_MEMORY. */
NODISCARD enum status report_parse(struct bytes body, struct report *out);

/* A definition of the kind SPEC_REDRIVE_KIND: who is to do it, and from which errors on. */
struct redrive_order {
    char worker[REPORT_WORKER_BYTES];
    uint64_t since_ms; /* Unix; 0: all */
};
void redrive_order_write(const struct redrive_order *order, struct json *json);
NODISCARD enum status redrive_order_parse(struct bytes body, struct redrive_order *out);

#define REDRIVE_REPEATS_FORMAT "up to %llu redriven records may be stored twice: %s"

/* How that goes. */
struct redrive_report {
    uint64_t objects, records;  /* that were processed again */
    uint64_t failed;            /* records that are errors once more */
    uint64_t possibly_repeated; /* records of the objects that another redrive may have begun */
    char repeat_cause[REPORT_TROUBLE_BYTES];
    bool done;
    char trouble[REPORT_TROUBLE_BYTES];
};
void redrive_report_write(const struct redrive_report *report, struct json *json);
NODISCARD enum status redrive_report_parse(struct bytes body, struct redrive_report *out);

/* A definition of the kind SPEC_RELEASE_KIND: what waits under a version before `version` moves on,
 * also when its old target may have some of it. */
struct release_order {
    uint64_t delivery; /* the id of the delivery's definition */
    uint64_t version;
    char record[REPORT_RECORD_BYTES]; /* the ID of one for which a 503 is no outage; "": none */
};
void release_order_write(const struct release_order *order, struct json *json);
NODISCARD enum status release_order_parse(struct bytes body, struct release_order *out);
