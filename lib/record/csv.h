/* The lines and fields of a CSV text. Fields are borrowed from the text or the arena. Pure. */
#pragma once

#include "base/arena.h"

struct csv {
    struct bytes rest;
    struct bytes delimiter, row_delimiter; /* {NULL, 0}: LF, CRLF or CR */
    struct arena *arena;                   /* of fields with doubled quotes; NULL: they stay so */
};
enum csv_field { CSV_FIELD, CSV_NO_CLOSING_QUOTE, CSV_TEXT_BEHIND_QUOTE };
/* *out_is_last: the line ends behind it. */
enum csv_field csv_next(struct csv *csv, struct bytes *out, bool *out_is_last);
/* Passes over empty lines. False: the text is at its end. */
bool csv_next_line(struct csv *csv);
/* Spreadsheets may write "sep=," on a line before all others. */
void csv_skip_separator_line(struct csv *csv);
