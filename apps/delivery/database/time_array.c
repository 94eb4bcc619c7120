#include "apps/delivery/database/time_array.h"

static bool is_array_delimiter(const struct time_array *array, uint8_t c)
{
    return c == '"' || (!array->is_in_quotes && (c == '{' || c == '}' || c == ','));
}

struct bytes time_array_take(struct time_array *array)
{
    const uint8_t *at = array->rest.data;
    size_t size = 1;
    if (*at == '"') {
        array->is_in_quotes = !array->is_in_quotes;
    } else if (*at > ' ' && !is_array_delimiter(array, *at)) {
        for (size_t i = 1; i < array->rest.size && !is_array_delimiter(array, at[i]); i++) {
            size = at[i] > ' ' ? i + 1 : size;
        }
    }
    array->rest = bytes_of(at + size, array->rest.size - size);
    return bytes_of(at, size);
}
