#include "lib/record/details.h"

#include "base/text.h"
#include "proto/wire/details.h"

static void write_text_or_base64(struct json *out, const char *name, const char *base64_name,
                                 struct bytes value)
{
    if (value.data == NULL) {
        json_null(out, name);
    } else if (utf8_is_valid(value)) {
        json_text(out, name, value);
    } else {
        json_base64(out, base64_name, value);
    }
}

void details_write_number(struct json *out, const char *name, int64_t number)
{
    if (number < 0) {
        json_null(out, name);
    } else {
        json_signed(out, name, number);
    }
}

void details_write(const struct weir_record_details *details, struct json *out)
{
    details_write_as("details", details, out);
}

void details_write_as(const char *member, const struct weir_record_details *details,
                      struct json *out)
{
    if (details == NULL) {
        json_null(out, member);
        return;
    }
    struct bytes rest = bytes_of(details->headers, details->headers_size), name, value;
    json_object_begin(out, member);
    write_text_or_base64(out, "key", "key_base64", details_key(details));
    json_array_begin(out, "headers");
    while (rest.size > 0 && headers_next(&rest, &name, &value)) {
        json_object_begin(out, NULL);
        write_text_or_base64(out, "name", "name_base64", name);
        write_text_or_base64(out, "value", "value_base64", value);
        json_object_end(out);
    }
    json_array_end(out);
    details_write_number(out, "created_ms", details->created_ms);
    details_write_number(out, "partition", details->partition);
    details_write_number(out, "offset", details->offset);
    json_bool(out, "tombstone", details->is_tombstone);
    json_object_end(out);
}
