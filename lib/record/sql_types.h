/* The types with which SQL declares the columns of columns.h. SQL cannot include that header, because it has
 * columns of its own. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* Both texts are borrowed for the call. */
typedef void sql_type_fn(void *context, struct bytes name, struct bytes type);

/* Calls `visit` for each column of a text for columns_parse(). A decimal of more than `digits_max` digits
 * becomes STRING, which loses none of them. INVALID, NO_MEMORY. */
NODISCARD enum status sql_types_of_columns(const char *text, uint32_t digits_max,
                                           sql_type_fn *visit, void *context);
