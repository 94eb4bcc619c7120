/* The accessors of <weir/details.h>. */
#include "proto/wire/details.h"
#include "client/reader/block.h"

const struct weir_record_details *weir_records_details(const struct weir_records *records,
                                                       size_t index)
{
    const struct decoded *decoded = &((const struct records_block *)records)->decoded;
    return decoded->details == NULL || index >= records->count
               ? NULL
               : decoded->details + (records->records - decoded->records) + index;
}

bool weir_next_header(const struct weir_record_details *details, size_t *cursor,
                      struct weir_header *out)
{
    if (*cursor >= details->headers_size) {
        return false;
    }
    struct bytes rest = bytes_of(details->headers + *cursor, details->headers_size - *cursor);
    struct bytes name, value;
    if (!headers_next(&rest, &name, &value)) {
        return false;
    }
    *cursor = details->headers_size - rest.size;
    *out = (struct weir_header){name.data, value.data, name.size, value.size};
    return true;
}

bool weir_find_header(const struct weir_record_details *details, const void *name, size_t name_size,
                      struct weir_header *out)
{
    bool is_found = false;
    struct weir_header header;
    for (size_t cursor = 0; weir_next_header(details, &cursor, &header);) {
        if (bytes_equal(bytes_of(header.name, header.name_size), bytes_of(name, name_size))) {
            *out = header;
            is_found = true;
        }
    }
    return is_found;
}
