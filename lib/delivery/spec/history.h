/* The kinds of the definitions that hold what a flow's workers have learned: see apps/registry/memory.h. */
#pragma once

#include <string.h>

#define HISTORY_OF_DELIVERY "delivery-schemas"
#define HISTORY_OF_SQL      "sql-schemas"
#define UNITS_OF_DELIVERY   "delivery-units"
#define UNITS_OF_SQL        "sql-units"

/* The kind of the definition that has the same name and owns it. NULL: it is no such kind. */
static inline const char *history_owner_kind(const char *kind)
{
    return strcmp(kind, HISTORY_OF_DELIVERY) == 0 || strcmp(kind, UNITS_OF_DELIVERY) == 0
               ? "delivery"
           : strcmp(kind, HISTORY_OF_SQL) == 0 || strcmp(kind, UNITS_OF_SQL) == 0 ? "sql"
                                                                                  : NULL;
}
