/* Records on their way to a target that takes records, and not objects. */
#pragma once

#include "apps/delivery/record/bundle.h"
#include "lib/delivery/name/name.h"
#include "lib/delivery/spec/columns.h"

enum { PARCEL_ID_BYTES = 37, PARCEL_DOCUMENT_BYTES = 128 };

struct parcel {
    const char *delivery; /* its name */
    const struct spec *spec;
    const struct columns *columns; /* of the definition; without any: records as they are */
    const struct group *group;
    size_t first; /* those before it are there already */
    size_t most;  /* that a request may have; 0: as many as the target takes */
    uint64_t attempts;
    struct name_origin origin; /* where the window begins */
    uint64_t to_offset;        /* and ends */
    uint32_t to_sub_sequence;
    uint64_t shard_created_s; /* of sequence numbers */
    uint32_t shard;
    size_t number;               /* of the group in its window */
    const char *manifest;        /* of Redshift: s3://BUCKET/KEY */
    const struct target *stored; /* ditto: whose credentials read it */
};

/* What came of it. A zeroed struct is empty. */
struct receipt {
    size_t tried;      /* records that the request had */
    size_t taken;      /* need not be sent again: they are there, or refused for good */
    size_t refused;    /* of those */
    struct buf failed; /* a line for each that was refused: apps/delivery/record/failure.h */
    bool is_open;      /* sink_commit() makes them visible */
};
void receipt_release(struct receipt *receipt);

/* How many records from `first` on a request has, by their sizes alone: one at least. */
size_t parcel_count(const struct parcel *parcel, size_t records_max, size_t bytes_max);
/* Of a request with so many: the same whenever it is repeated. */
void parcel_id(const struct parcel *parcel, size_t count, char out[PARCEL_ID_BYTES]);
/* What all requests of the shard share. */
void parcel_channel(const struct parcel *parcel, char out[PARCEL_ID_BYTES]);

/* The own name of the group's record `at`: its sequence number, a dot, its number in an aggregated
 * record; and, when it was taken apart, another dot and the part's number. Ask for one record after
 * another; *part is UINT32_MAX at first. */
void document_name(const struct parcel *parcel, size_t at, uint32_t *part,
                   char out[PARCEL_DOCUMENT_BYTES]);
