#include "lib/delivery/filter/filter.h"

#include "lib/record/scan.h"
#include "lib/topics/filter.h"

enum status spec_compile_filter(const struct spec *spec, struct filter **out, struct error *error)
{
    return filter_compile(bytes_of_string(spec->filter), FILTER_ON_BODY, out, error);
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
    bool matches = false;
    enum status status = filter_test_object(spec->row_filter, row, &matches);
    *out = status == STATUS_INVALID ? ROW_NOT_JSON : matches ? ROW_PASSES : ROW_LEFT_OUT;
    return status == STATUS_INVALID ? STATUS_OK : status;
}
