#include "lib/delivery/filter/filter.h"

#include "lib/record/scan.h"
#include "lib/topics/filter.h"

enum status spec_compile_filter(const struct spec *spec, struct filter **out, struct error *error)
{
    return filter_compile(bytes_of_string(spec->filter), FILTER_ON_BODY, out, error);
}

static bool is_one_object(struct bytes text)
{
    struct json_reader json = scan_of(text, NULL);
    return json_peek(&json) == '{' && scan_skip(&json, true) &&
           scan_trimmed(bytes_of(json.at, (size_t)(json.end - json.at))).size == 0;
}

enum status spec_judge_row(const struct spec *spec, struct bytes row, enum row_verdict *out)
{
    *out = ROW_PASSES;
    if (spec->row_filter == NULL) {
        return STATUS_OK;
    }
    row = scan_trimmed(row);
    if (row.size == 0) {
        *out = ROW_LEFT_OUT;
        return STATUS_OK;
    }
    if (!is_one_object(row)) {
        *out = ROW_NOT_JSON;
        return STATUS_OK;
    }
    bool matches = false;
    enum status status =
        filter_test(spec->row_filter, &(struct filter_message){.body = row}, &matches);
    *out = matches ? ROW_PASSES : ROW_LEFT_OUT;
    return status;
}
