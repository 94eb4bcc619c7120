/* Which records weir get and weir consume show, and how. */
#pragma once

#include <weir/reader.h>

#include "apps/cli/common/program.h"
#include "apps/cli/data/decoder.h"
#include "base/bytes.h"
#include "base/status.h"
#include "lib/record/search.h"

struct pick {
    const char *key;             /* NULL: any */
    struct record_search search; /* of the data */
    struct arena arena;          /* of its condition */
    const char *format;
    bool is_json, shows_details;
    bool guards_terminal; /* records are made printable */
    bool needs_details;   /* its readers must be opened with them */
    /* Scripts get stored bytes unless they ask, but a condition always sees decoded fields. */
    enum { DECODE_NEVER, DECODE_TO_MATCH, DECODE_FOR_TERMINAL, DECODE_AS_ASKED } decoding;
    struct decoder decoder;
    bool has_warned;      /* of a record that is not decoded */
    bool leaves_problems; /* to the caller, who finds them in the shown record, wanted or not */
};

/* From the command's options, which it borrows. INVALID with a sentence. */
NODISCARD enum status pick_open(struct pick *pick, const struct program *program,
                                struct error *error);
void pick_close(struct pick *pick);

/* Whether the record is to be printed. Then *out is what pick_print() takes, until the next call.
 * False, too, if the pattern cannot be decided, or if --decode lacks a schema: then *code is set to the
 * exit code of that error. `details` may be NULL. */
bool pick_wants(const struct program *program, struct pick *pick,
                const struct weir_read_record *record, const struct weir_record_details *details,
                struct shown_record *out, int *code);

/* Appends the record as a line of data, as JSON, or by --format. `stream` is only for JSON, and may be
 * NULL. */
void pick_print(const struct pick *pick, const char *stream, const char *shard,
                const struct shown_record *shown, struct json *out);
