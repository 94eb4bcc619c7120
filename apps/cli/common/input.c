#include "apps/cli/common/input.h"

#include <stdio.h>
#include <string.h>

enum { STEP_BYTES = 64 * 1024 };

enum status input_read(const char *path, size_t most, struct buf *out)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rbe");
    if (file == NULL) {
        return STATUS_NOT_FOUND;
    }
    enum status status = STATUS_OK;
    size_t got = 1;
    while (status == STATUS_OK && got > 0 && out->size < most) {
        size_t want = most - out->size < STEP_BYTES ? most - out->size : STEP_BYTES;
        status = buf_reserve(out, want);
        if (status == STATUS_OK) {
            got = fread(out->data + out->size, 1, want, file);
            out->size += got;
        }
    }
    status = status == STATUS_OK && ferror(file) != 0 ? STATUS_IO : status;
    if (file != stdin) {
        (void)fclose(file);
    }
    return status;
}
