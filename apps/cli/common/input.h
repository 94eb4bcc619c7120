/* Files that commands are given. "-" is standard input. Text becomes UTF-8 as base/encoding.h says,
 * by the command's --encoding. */
#pragma once

#include <stdio.h>

#include "apps/cli/common/program.h"
#include "base/bytes.h"

#define INPUT_ENCODING "--encoding"

/* At most so many bytes of a file. NOT_FOUND: it cannot be opened, errno says why. NO_MEMORY, IO.
 * The caller releases `out` in any case. */
NODISCARD enum status input_read(const char *path, size_t most, struct buf *out);

/* The same for a text. If it has `most` bytes, it is cut off and not decoded, and the caller refuses
 * it. Also INVALID. The message begins with the path. */
NODISCARD enum status input_read_text(const struct program *program, const char *path, size_t most,
                                      struct buf *out, struct error *error);

/* Opens a text of any size. A regular file has been checked to its end, and can seek. A pipe
 * without --encoding is passed on unread. Errors as above. The caller closes *out. */
NODISCARD enum status input_open_text(const struct program *program, const char *path, FILE **out,
                                      struct error *error);
void input_close(FILE **file); /* for AUTO */
