/* Any bytes as a file that comes in pieces, and as a record of each input format: every row is one
 * JSON object in UTF-8. */
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"
#include "lib/record/file/file.h"
#include "lib/record/file/objects.h"
#include "lib/record/scan.h"
#include "tests/fuzz/fuzz.h"

static enum status check_object(void *context, struct bytes object)
{
    struct json_reader json = scan_of(object, NULL);
    (void)context;
    CHECK(change_is_tombstone(object) || (json_peek(&json) == '{' && scan_value(&json, NULL) &&
                                          json.at == json.end && utf8_is_valid(object)));
    return STATUS_OK;
}

static void check_message(void *context, const char *text)
{
    (void)context;
    CHECK(text[0] != '\0');
}

static enum status check_rejection(void *context, struct bytes part, const char *why)
{
    (void)part;
    check_message(context, why);
    return STATUS_OK;
}

static void read_file(struct bytes file, const char *row_path)
{
    const struct file_options options = {
        .note = check_message, .row_path = row_path, .can_rewind = file.size % 2};
    struct file_reader *reader = file_reader_new(&options);
    struct file_row row;
    size_t at = 0, piece = 1 + file.size / 16;
    bool pauses = true;
    CHECK(reader != NULL);
    for (enum file_event event = FILE_ROW; event != FILE_END && event != FILE_FAILED;) {
        event = file_next(reader, &row);
        at = event == FILE_REWIND ? 0 : at;
        CHECK(event != FILE_ROW || check_object(NULL, row.data) == STATUS_OK);
        if (event == FILE_NEEDS_INPUT && at > file.size / 2 && pauses) {
            file_pause(reader);
            pauses = false;
        } else if (event == FILE_NEEDS_INPUT) {
            size_t size = min_u64(piece, file.size - at);
            file_feed(reader, bytes_of(file.data + at, size));
            at += size;
        }
    }
    file_reader_free(reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(columns_release) struct columns columns = {0};
    const struct object_sink sink = {check_object, check_rejection, NULL};
    struct bytes file = size > 0 ? bytes_of(data, size) : bytes_of("", 0);
    CHECK(columns_parse("k string, n int, at timestamp", &columns, NULL) == STATUS_OK);
    for (enum input_format format = INPUT_JSON; input_format_names[format] != NULL; format++) {
        const struct input_options input = {
            .format = format, .columns = &columns, .finds_types = size % 2};
        CHECK(record_objects(file, input, &sink) == STATUS_OK);
    }
    read_file(file, NULL);
    read_file(file, "schema.fields");
    return 0;
}
