/* DiscoverInputSchema: the columns that `weir sql discover` finds, in AWS's form. */
#include "apps/analytics/live/live.h"
#include "apps/analytics/requests/internal.h"

enum { SAMPLE_RECORDS = 200 };

static void write_format(const struct record_format *format, struct json *out)
{
    json_object_begin(out, "RecordFormat");
    json_string(out, "RecordFormatType", format->kind == RECORD_CSV ? "CSV" : "JSON");
    json_object_begin(out, "MappingParameters");
    if (format->kind == RECORD_CSV) {
        json_object_begin(out, "CSVMappingParameters");
        json_string(out, "RecordRowDelimiter", "\n");
        json_text(out, "RecordColumnDelimiter",
                  format->delimiter.size > 0 ? format->delimiter : bytes_of_string(","));
    } else {
        json_object_begin(out, "JSONMappingParameters");
        json_string(out, "RecordRowPath", "$");
    }
    json_object_end(out);
    json_object_end(out);
    json_object_end(out);
}

static void write_column(const struct record_column *column, struct json *out)
{
    char type[TYPE_TEXT_BYTES];
    type_print(column->type, type);
    json_object_begin(out, NULL);
    json_text(out, "Name", column->name);
    if (column->path.size > 0) {
        json_text(out, "Mapping", column->path);
    }
    json_string(out, "SqlType", type);
    json_object_end(out);
}

void request_discover(struct request *request, const char *stream)
{
    struct weir_error error = {.status = WEIR_NO_MEMORY};
    struct sample *sample = sample_new(&request->arena);
    struct sample_request asked = {.client = request->client,
                                   .stream = stream,
                                   .most = SAMPLE_RECORDS,
                                   .timeout_ms = REQUEST_CALL_MS};
    if (sample == NULL || live_sample(&asked, sample, &error) != WEIR_OK) {
        request_fail(request, &error);
        return;
    }
    struct record_format format;
    struct record_column *columns;
    size_t count = sample_columns(sample, &format, &columns);
    if (count == 0) {
        request_reject(request, "UnableToDetectSchemaException",
                       bytes_of_string("The stream has no records in JSON or CSV."));
        return;
    }
    struct json *out = &request->out;
    json_object_begin(out, "result");
    json_object_begin(out, "InputSchema");
    write_format(&format, out);
    json_string(out, "RecordEncoding", "UTF-8");
    json_array_begin(out, "RecordColumns");
    for (size_t i = 0; i < count; i++) {
        write_column(&columns[i], out);
    }
    json_array_end(out);
    json_object_end(out);
    json_object_end(out);
}
