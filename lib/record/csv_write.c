#include "lib/record/csv_write.h"

enum status csv_write_cell(struct bytes text, const char *end, struct buf *out)
{
    if (buf_reserve(out, 2 * text.size + 3) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    out->data[out->size++] = '"';
    if (text.size > 0 && text.data[0] != '\0' && strchr("=+-@\t\r\n", text.data[0]) != NULL) {
        out->data[out->size++] = '\'';
    }
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"') {
            out->data[out->size++] = '"';
        }
        out->data[out->size++] = text.data[i];
    }
    out->data[out->size++] = '"';
    return buf_append(out, end, strlen(end));
}
