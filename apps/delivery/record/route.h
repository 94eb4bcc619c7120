/* Applies the table and operation that Firehose's jq query or function gives a record for Iceberg.
 * Pure, any thread. */
#pragma once

#include "lib/delivery/spec/spec.h"

#define ROUTE_FAILED     "Iceberg.InvalidRouting" /* the error code */
#define ROUTE_NOT_LISTED "The record's table is not in DestinationTableConfigurationList"

/* Whether it is one of the definition's tables. */
bool route_has_table(const struct spec *spec, struct bytes name);

/* `values` are those of the spec's keys, empty where the record has none. *out_table is a name
 * in `spec`. For a deletion, appends the record in the form of lib/record/change.h to `out`; otherwise the record stays as it is.
 * INVALID with a message: it names none of the tables, or an operation that cannot be applied. NO_MEMORY. */
NODISCARD enum status route_record(const struct spec *spec, const struct bytes *values,
                                   struct bytes record, struct bytes *out_table, struct buf *out,
                                   struct error *error);
