/* Records on their way to a target that takes records, and not objects. */
#pragma once

#include <weir/client.h>

#include "apps/delivery/record/origin.h"
#include "base/arena.h"
#include "lib/delivery/event/event.h"
#include "lib/delivery/name/name.h"
#include "lib/function/attempt.h"
#include "lib/record/columns.h"
#include "lib/record/notices.h"
#include "lib/record/unmatched.h"

enum { PARCEL_ID_BYTES = 37, PARCEL_DOCUMENT_BYTES = 128 };

/* Of each record of a group that is being sent. */
enum record_state { RECORD_PENDING, RECORD_DELIVERED, RECORD_REFUSED };

/* The rows that a COPY of Redshift has left out, in order. A zeroed struct is empty. */
struct skipped_rows {
    struct skipped_row {
        uint64_t line; /* of the file, from 1; of a JSON object, its last */
        const char *why;
    } * rows;
    size_t count;
    struct arena arena;
};

/* Where a record is in its source. */
struct record_place {
    struct weir_position position;
    uint32_t sub_sequence;
    bool is_known;
};

struct parcel {
    const char *delivery; /* its name */
    const struct spec *spec;
    const struct columns *columns; /* of the definition; without any: records as they are */
    const struct group *group;
    size_t first;          /* those before it are there already */
    const uint8_t *states; /* enum record_state of all records; NULL: all are pending */
    size_t most;           /* that a request may have; 0: as many as the target takes */
    uint64_t attempts;
    struct name_origin origin; /* where the window begins */
    uint64_t to_offset;        /* and ends */
    uint32_t to_sub_sequence;
    uint64_t shard_created_s; /* of sequence numbers */
    uint32_t shard;
    size_t number;                /* of the group in its window */
    const char *manifest;         /* of Redshift: s3://BUCKET/KEY */
    const struct target *stored;  /* ditto: whose credentials read it */
    bool is_trial;                /* ditto: it is loaded without a mark, and rolled back */
    struct skipped_rows *skipped; /* ditto: to fill, or NULL. A trial then skips all bad rows */
    /* Of a redrive: by an item's index the id that its document had before, or NULL. */
    const char *const *documents;
    const struct record_place *places; /* ditto */
    /* Of a window, else NULL: whether no other worker can have its shard by now. */
    bool (*is_leased)(const void *lease);
    const void *lease;
    bool is_repeated; /* an earlier lease or redrive may have sent it */
};

/* How members that have no column can get one. */
enum remedy {
    REMEDY_NONE,     /* somebody has chosen to leave them out */
    REMEDY_DECLARE,  /* the table evolves, and could not take them */
    REMEDY_INFER,    /* it does not evolve */
    REMEDY_PROPERTY, /* the same, and no command can foresee the records */
    REMEDY_ENABLE,   /* the same, in the Firehose API */
    REMEDY_APPLY,    /* only for those that are declared: the table lacks them */
    REMEDY_ALTER,    /* the table is somebody else's */
    REMEDY_ALTER_AND_DECLARE,
};

/* What came of it. A zeroed struct is empty. */
struct receipt {
    size_t tried;      /* records that the request had */
    uint8_t *states;   /* borrowed: the parcel's, which the sink brings up to date */
    size_t settled;    /* records that are no longer pending */
    size_t refused;    /* lines in `failed` */
    size_t rounded;    /* values that a table stores with fewer digits */
    struct buf failed; /* a line for each that was refused: apps/delivery/record/failure.h */
    bool is_open;      /* destination.commit makes them visible */
    bool is_absent;    /* a database has shown that no earlier attempt has stored them */
    uint64_t rejected_earlier; /* else: records that the attempt which did has rejected */
    bool may_lack_rows;        /* else: that attempt may not have stored its function's errors */
    enum invocation_result invocation; /* of a function */
    struct unmatched unmatched;        /* members of the rows that have no column */
    enum remedy remedy;
    struct column_notices notices; /* of the columns that any attempt has added */
};
void receipt_release(struct receipt *receipt);
/* `count` records from `first` on, as far as they are pending, get this state. */
void receipt_settle(struct receipt *receipt, size_t first, size_t count, enum record_state state);

/* It has a function, and all rows of a window are one group, with one mark in a table. */
bool has_function_mark(const struct spec *spec);

/* Nothing but white space: there is no row, document or event in it. */
bool record_is_blank(struct bytes record);

/* UNAVAILABLE: another worker may have its shard by now. */
NODISCARD enum status parcel_check_lease(const struct parcel *parcel, struct error *error);
/* How many pending records in a row from `first` on a request has, by their sizes: one at least. */
size_t parcel_count(const struct parcel *parcel, size_t records_max, size_t bytes_max);
/* Of a request with so many: the same whenever it is repeated. */
void parcel_id(const struct parcel *parcel, size_t count, char out[PARCEL_ID_BYTES]);

/* The own name of the group's record `at`: its sequence number, a dot, its number in an aggregated
 * record; and, when it was taken apart, another dot and the part's number. Ask for one record after
 * another; *part is UINT32_MAX at first. */
void document_name(const struct parcel *parcel, size_t at, uint32_t *part,
                   char out[PARCEL_DOCUMENT_BYTES]);

/* Reads the records from parcel->first on, as a function gets them. */
struct parcel_reader {
    struct group_reader records;
    struct reader keys;
    struct bytes origin; /* of the last record */
    struct metadata_values values;
    char id[PARCEL_DOCUMENT_BYTES + 32];
};
struct parcel_reader parcel_reader_of(const struct parcel *parcel);
/* The next one, which must exist. `out` is valid until the next call. */
void parcel_event_record(const struct parcel *parcel, struct parcel_reader *reader,
                         struct event_record *out);
