/* Keeps Debezium's placeholder out of a table with a key, whatever the format of its records. */
#include <stdio.h>

#include "lib/record/placeholder.h"
#include "lib/sql/record/internal.h"

struct guard {
    const struct record_reader *reader;
    const struct record_sink *sink;
};

/* A text column takes a list as its JSON. */
static bool has_placeholder(struct type type, struct bytes text)
{
    return type_is_json(type) || (text.size > 0 && text.data[0] == '[') ? placeholder_in_json(text)
                                                                        : placeholder_is(text);
}

static void guard_row(void *context)
{
    const struct guard *g = context;
    const struct record_sink *sink = g->sink;
    size_t row = sink->batch->count;
    for (size_t i = 0; i < g->reader->count; i++) {
        const struct record_column *column = &g->reader->columns[i];
        const struct column *values = &sink->batch->columns[sink->first + i];
        if (type_has_bytes(column->type) && !values->nulls[row] &&
            has_placeholder(column->type, values->cells[row].text) &&
            !row_deletes(g->reader, sink)) {
            struct record_error error = {.name = "MALFORMED_RECORD"};
            (void)snprintf(error.text, sizeof(error.text), "column \"%.*s\" " PLACEHOLDER_REASON,
                           NAME_ARGUMENTS(column->name));
            sink->error(sink->context, &error);
            return;
        }
    }
    sink->row(sink->context);
}

static void guard_error(void *context, const struct record_error *error)
{
    const struct guard *g = context;
    g->sink->error(g->sink->context, error);
}

void record_reader_refuse_placeholders(struct record_reader *reader)
{
    reader->refuses_placeholders = true;
}

void guarded_record(struct record_reader *reader, struct bytes record,
                    const struct record_sink *sink)
{
    struct guard guard = {reader, sink};
    struct record_sink inner = *sink;
    inner.row = guard_row;
    inner.error = guard_error;
    inner.context = &guard;
    (reader->format.has_parts ? record_with_parts : record_value)(reader, record, &inner);
}
