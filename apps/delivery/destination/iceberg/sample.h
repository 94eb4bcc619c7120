/* Infers the columns of a new table. A window may have a single record, whose 10 would make a bigint of a
 * price, so the records that wait in the stream count too. */
#pragma once

#include "apps/delivery/transfer/transfer.h"

/* It is blank, or deletes a row. */
bool sample_skips(const struct spec *spec, struct bytes record);

/* *out stays empty if no record has a member that can be a column. Blocks. INVALID, UNAVAILABLE,
 * CANCELLED, NO_MEMORY. */
NODISCARD enum status sample_for_table(const struct sending *s, const struct group *group,
                                       struct columns *out, struct column_notices *notices,
                                       struct error *error);
/* The same from a glance at the stream alone. *out also stays empty if that fails. */
void sample_for_trial(struct worker *worker, const struct plan *plan, struct columns *out);

/* As stated_by_sql(), for the definition's stream. Appends nothing if its rows are not the stream's. */
NODISCARD enum status sample_declared_types(struct worker *worker, const struct spec *spec,
                                            struct buf *out, struct error *error);
