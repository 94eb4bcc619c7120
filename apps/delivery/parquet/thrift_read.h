/* Reads Thrift's compact protocol. Damage sets `failed` in the reader. Pure. Private to this folder. */
#pragma once

#include "apps/delivery/parquet/thrift.h"

enum { THRIFT_FIELDS = 12 };

/* The first fields of a struct, by their numbers. */
struct thrift_fields {
    struct thrift_value {
        bool is_set;
        int64_t number;     /* an integer or boolean, or the count of a list's items */
        struct bytes bytes; /* a text; or the encoding of a struct, or of a list's items */
    } at[THRIFT_FIELDS];
};

void thrift_read_struct(struct reader *in, struct thrift_fields *out);
/* Of a field that is a struct. If it is not set, none of its fields is. */
struct thrift_fields thrift_open(struct thrift_value value);
