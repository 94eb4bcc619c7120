/* The survey of implied actions (lib/access/implied.h), with the policies of the stored resources. */
#pragma once

#include "controller/state/db/db.h"
#include "lib/access/implied.h"

/* Reads every stream, queue and topic. `rights` are those of the database. The survey lives in the
 * arena; NULL: out of memory. */
struct implied_survey *implied_survey_of(struct db *db, struct rights *rights, const char *account,
                                         struct arena *arena);
