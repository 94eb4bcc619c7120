/* Rules of docs/internals/archive.md that tests/sim/archive removes, one at a time, to see that it
 * notices (base/mutant.h). */
#pragma once

#include "base/mutant.h"

enum archive_mutant {
    ARCHIVE_MUTANT_ARCHIVE_UNCOMMITTED = 1, /* A1 */
    ARCHIVE_MUTANT_ARCHIVE_UNCHAINED,       /* A2 */
    ARCHIVE_MUTANT_NAME_REUSED,             /* A3 */
    ARCHIVE_MUTANT_COMMIT_BEFORE_PUT,       /* A4 */
    ARCHIVE_MUTANT_COMMIT_UNFENCED,         /* A4 */
    ARCHIVE_MUTANT_CHILD_FIRST,             /* A6 */
    ARCHIVE_MUTANT_TRIM_UNARCHIVED,         /* A7 */
    ARCHIVE_MUTANT_HORIZON_IS_LOCAL,        /* A13 */
    ARCHIVE_MUTANT_MISSING_IS_EXPIRED,      /* A14 */
    ARCHIVE_MUTANT_DELETE_BEFORE_COMMIT,    /* A16 */
    ARCHIVE_MUTANT_ORPHAN_OF_LIVE_LEASE,    /* A18 */
    ARCHIVE_MUTANT_RECOVER_BELOW_ARCHIVE,   /* A21 */
    ARCHIVE_MUTANT_RESTORED_ROW_BELIEVED,   /* A22 */
};

#define ARCHIVE_MUTANT(name) MUTANT_IS(ARCHIVE_MUTANT_##name)
