/* From a record to the reader of its format, through gzip and Debezium's envelope. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/file/objects.h"
#include "lib/sql/record/internal.h"

struct unwrapping {
    struct record_reader *reader;
    const struct record_sink *sink;
};

static enum status report_malformed(void *context, struct bytes part, const char *why)
{
    const struct unwrapping *u = context;
    struct record_error error = {.name = "MALFORMED_RECORD"};
    (void)part;
    (void)snprintf(error.text, sizeof(error.text), "%.*s", (int)sizeof(error.text) - 1, why);
    u->sink->error(u->sink->context, &error);
    return STATUS_OK;
}

/* Rows borrow their text, so it is copied into the sink's arena. */
static enum status read_copy(void *context, struct bytes text)
{
    const struct unwrapping *u = context;
    text = arena_copy(u->sink->arena, text);
    if (text.data) {
        plain_record(u->reader, text, u->sink);
    }
    return text.data ? STATUS_OK : STATUS_NO_MEMORY;
}

static bool is_declared_field(const void *context, struct bytes name)
{
    const struct record_reader *reader = context;
    return reader->root.column != SIZE_MAX || json_find_member(reader->root.members, name) != NULL;
}

/* Flink knows Debezium's times only as numbers. */
static bool is_declared_number(const void *context, struct bytes name)
{
    const struct record_reader *reader = context;
    const struct member *member = json_find_member(reader->root.members, name);
    return reader->takes_times_as_numbers && member && member->column != SIZE_MAX &&
           type_is_number(reader->columns[member->column].type);
}

void wrapped_record(struct record_reader *reader, struct bytes record,
                    const struct record_sink *sink)
{
    AUTO(buf_release) struct buf room = {0};
    struct unwrapping u = {reader, sink};
    const struct object_sink objects = {read_copy, report_malformed, &u};
    const struct input_options events = {.format = INPUT_DEBEZIUM,
                                         .debezium = {.adds_source_time = true,
                                                      .wants_column = is_declared_field,
                                                      .wants_number = is_declared_number,
                                                      .context = reader}};
    struct error error;
    enum status status = record_unpack(&record, &room, &error);
    if (status == STATUS_OK) {
        status = reader->format.is_debezium ? record_objects(record, events, &objects)
                                            : read_copy(&u, record);
    }
    if (status != STATUS_OK) {
        sink->arena->failed |= status == STATUS_NO_MEMORY;
        (void)report_malformed(&u, record, status == STATUS_INVALID ? error.text : "out of memory");
    }
}

void raw_record(const struct record_reader *reader, struct bytes record,
                const struct record_sink *sink)
{
    const struct record_column *column = &reader->columns[0];
    struct column *to = &sink->batch->columns[sink->first];
    size_t row = sink->batch->count, offset;
    const char *encoding =
        column->is_unused || type_is_binary(column->type) || utf8_is_valid(record)
            ? NULL
            : record_encoding(record, &offset);
    if (encoding) {
        struct record_error error = {.name = "MALFORMED_RECORD"};
        if (!describe_framed_record(record, &error)) {
            (void)snprintf(error.text, sizeof(error.text), "the record is %s%s", encoding,
                           gzip_advice(reader, record));
        }
        sink->error(sink->context, &error);
        return;
    }
    to->nulls[row] = column->is_unused;
    to->cells[row].text = record;
    sink->row(sink->context);
}
