/* Which records weir get shows, and how. */
#pragma once

#include <weir/reader.h>

#include "apps/cli/common/program.h"
#include "base/bytes.h"
#include "base/status.h"
#include "lib/record/search.h"

struct pick {
    const char *key;             /* NULL: any */
    struct record_search search; /* of the data */
    struct arena arena;          /* of its condition */
    const char *format;
};

/* From --key, --match, --where and --format, which it borrows. INVALID with a sentence. */
NODISCARD enum status pick_open(struct pick *pick, const struct program *program,
                                struct error *error);
void pick_close(struct pick *pick);

/* False, too, if the pattern cannot be decided: then *code is set to the exit code of that error. */
bool pick_wants(const struct program *program, struct pick *pick,
                const struct weir_read_record *record, int *code);

/* Appends the record: %k key, %v data, %s sequence number, %p shard, %t and %T when it arrived, as text
 * and in Unix milliseconds, %n bytes of its data, %% a percent sign; \n, \t, \r, \0, \\. NO_MEMORY. */
NODISCARD enum status pick_format(const struct pick *pick, const char *shard,
                                  const struct weir_read_record *record, struct buf *out);
