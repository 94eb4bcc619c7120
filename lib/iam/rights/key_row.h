/* A row of the kind KEY has a policy for each grant in `documents`, and its traits in `groups`. */
#pragma once

#include "proto/schema/rights.pb-c.h"

enum key_row_trait {
    KEY_ROW_SIGNING_SPEC,
    KEY_ROW_ORIGIN,       /* "EXTERNAL" */
    KEY_ROW_MULTI_REGION, /* "PRIMARY" or "REPLICA" */
    KEY_ROW_REGION,       /* of a replica */
    KEY_ROW_TRAITS,
};

/* "" for an ordinary key, and for a NULL row. */
static inline const char *key_row_trait(const Weir__RightsRow *row, enum key_row_trait trait)
{
    return row != NULL && (size_t)trait < row->n_groups ? row->groups[trait] : "";
}
