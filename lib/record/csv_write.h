/* CSV for people's spreadsheets. Pure. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

/* Appends a quoted cell that a spreadsheet does not take for a formula, and then `end`. NO_MEMORY. */
NODISCARD enum status csv_write_cell(struct bytes text, const char *end, struct buf *out);
