/* Rules of a window that the search in tests/unit/apps/delivery/window takes out one at a time, to see
 * that it notices (base/mutant.h). */
#pragma once

#include "base/mutant.h"

#define WINDOW_MUTANT(number) MUTANT_IS(number)

enum {
    MUTANT_NOT_PREPARED = 1,   /* W2: objects are written before their window is durable */
    MUTANT_PREPARED_FORGOTTEN, /* W5: what an earlier worker prepared is cut anew */
    MUTANT_NEWEST_VERSION,     /* W5: ... or delivered under the newest definition */
    MUTANT_COUNT
};

/* Only tests/sim/delivery has a function. */
enum {
    MUTANT_RESULTS_NOT_NOTED = MUTANT_COUNT, /* W12: they are sent before the note names them */
    MUTANT_RESULTS_FORGOTTEN,                /* W12: a repetition calls the function again */
};
