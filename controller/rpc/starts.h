/* The last start of every other controller that we have seen.
 *
 * A controller whose directory was emptied, or restored from a copy, has forgotten for whom it
 * voted and what it acknowledged: with it, a majority could lose what was committed. Such a
 * directory gives out a boot id that was used before, by another process. What we know lies in our
 * own directory ("starts"), and is only a help: without it nobody is refused. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

enum { STARTS_MAX = 32, STARTS_TEXT_BYTES = STARTS_MAX * 56 };

struct starts {
    struct start {
        uint32_t id;
        uint64_t boot;
        uint64_t process; /* random, of its HELLO; 0: of a version that has none */
    } start[STARTS_MAX];
    uint32_t count;
};

enum starts_verdict {
    STARTS_KNOWN, /* the same process as last time, or as far as we can tell */
    STARTS_NEW,   /* noted: write it down */
    STARTS_AGAIN, /* the boot id was used before */
};

/* Pure. Of too many controllers the one with the lowest id is forgotten: ids are never used again.
 */
enum starts_verdict starts_note(struct starts *starts, const struct start *seen);
void starts_print(const struct starts *starts, char out[STARTS_TEXT_BYTES]);
/* What cannot be understood is left out. */
void starts_parse(const char *text, struct starts *out);

/* NULL: that controller was never seen. */
const struct start *starts_find(const struct starts *starts, uint32_t id);

/* From and to the file DIR/NAME. */
void starts_load(const char *dir, const char *name, struct starts *out);
NODISCARD enum status starts_save(const char *dir, const char *name, const struct starts *starts);
