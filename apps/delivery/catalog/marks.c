#include "apps/delivery/catalog/marks.h"

#include <inttypes.h>
#include <stdio.h>

void mark_write_name(const struct table_mark *mark, char out[MARK_TEXT_BYTES])
{
    (void)snprintf(out, MARK_TEXT_BYTES,
                   ICEBERG_MARK_PREFIX "%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64,
                   mark->cluster, mark->delivery, mark->shard, mark->source);
}

void mark_write_value(const struct table_mark *mark, char out[MARK_TEXT_BYTES])
{
    (void)snprintf(out, MARK_TEXT_BYTES, "%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64,
                   mark->tag, mark->offset, mark->sub_sequence, mark->rejected,
                   mark->sequence_number);
}

/* A number and the dot behind it, if there is one. */
static uint64_t next_number(struct reader *in)
{
    uint64_t number = 0;
    uint8_t digit = reader_u8(in);
    do {
        in->failed |= digit < '0' || digit > '9' || __builtin_mul_overflow(number, 10, &number) ||
                      __builtin_add_overflow(number, digit - '0', &number);
        digit = in->rest.size > 0 ? reader_u8(in) : '.';
    } while (digit != '.' && !in->failed);
    return number;
}

bool mark_read(const struct node *property, struct table_mark *out)
{
    struct reader name = reader_of(property->name), value = reader_of(property->text);
    if (!bytes_equal(reader_take(&name, strlen(ICEBERG_MARK_PREFIX)),
                     bytes_of_string(ICEBERG_MARK_PREFIX))) {
        return false;
    }
    out->cluster = next_number(&name);
    out->delivery = next_number(&name);
    out->shard = next_number(&name);
    out->source = next_number(&name);
    out->tag = next_number(&value);
    out->offset = next_number(&value);
    out->sub_sequence = next_number(&value);
    out->rejected = next_number(&value);
    out->sequence_number = next_number(&value); /* a later release may append to the value */
    return !name.failed && !value.failed && name.rest.size == 0;
}

enum mark_state mark_look_up(const struct iceberg_metadata *table, struct table_mark *window)
{
    char name[MARK_TEXT_BYTES];
    struct table_mark stored;
    mark_write_name(window, name);
    const struct node *property = node_get(table->properties, name);
    if (property == NULL) {
        return MARK_MISSING;
    }
    if (!mark_read(property, &stored)) {
        return MARK_UNREADABLE;
    }
    if (stored.tag != window->tag || stored.offset < window->offset ||
        (stored.offset == window->offset && stored.sub_sequence < window->sub_sequence)) {
        return MARK_BEHIND;
    }
    window->rejected = stored.rejected;
    return MARK_REACHED;
}
