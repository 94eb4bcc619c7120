/* A payload that is JSON already. It is copied, but for the values that Kafka Connect's converter has
 * encoded: times as numbers, and decimals and bytes in base64. It is not validated against the schema. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/serde/output.h"

/* All text here has passed scan_value(). */

static bool convert_base64(struct serde_output *o, struct bytes value, bool is_decimal,
                           int32_t scale)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader json = scan_of(value, &arena);
    uint8_t *bytes = arena_take_bytes(&arena, base64_decoded_max(value.size) + 1);
    size_t size = 0;
    if (bytes == NULL || json_peek(&json) != '"' || scan_text(&json, &value) != STATUS_OK ||
        base64_decode(value, bytes, &size) != BASE64_OK) {
        return arena.failed ? output_fail(o, STATUS_NO_MEMORY, "needs more memory than there is")
                            : output_fail(o, STATUS_INVALID, "is not in base64");
    }
    return is_decimal ? output_decimal(o, bytes_of(bytes, size), scale)
                      : output_hex(o, bytes_of(bytes, size));
}

static bool convert_scaled_decimal(struct serde_output *o, struct bytes object)
{
    struct json_reader json = scan_of(object, NULL);
    struct bytes value, digits = bytes_of("", 0);
    struct scan_string name;
    int32_t scale = 0;
    while ((json_take(&json, '{') || json_take(&json, ',')) && scan_name(&json, &name) &&
           scan_value(&json, &value)) {
        scale = serde_is(name.raw, "scale") ? serde_integer(value, 0) : scale;
        digits = serde_is(name.raw, "value") ? value : digits;
    }
    return convert_base64(o, digits, true, scale);
}

/* NULL: there is none. */
static const struct serde_field *property_named(const struct serde_type *type, struct bytes name)
{
    ARRAY_SEARCH(uint32_t, at, type->count, serde_compare_names(type->sorted[at]->name, name) < 0);
    return at < type->count && bytes_equal(type->sorted[at]->name, name) ? type->sorted[at] : NULL;
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

static bool convert_json_value(struct serde_output *o, const struct serde_type *type,
                               struct bytes value);

/* Of an array, a map or a record. What is between the values is copied. */
static bool convert_json_items(struct serde_output *o, const struct serde_type *type,
                               struct bytes whole)
{
    struct json_reader json = scan_of(bytes_of(whole.data + 1, whole.size - 1), NULL);
    const uint8_t *copied = whole.data;
    struct scan_string name = {0};
    struct bytes value;
    if (!output_descend(o)) {
        return false;
    }
    for (; (type->kind == KIND_ARRAY || scan_name(&json, &name)) && scan_value(&json, &value);
         (void)json_take(&json, ',')) {
        const struct serde_field *field = property_named(type, name.raw);
        const struct serde_type *item = field != NULL ? field->type : type->item;
        if (item == NULL) {
            continue;
        }
        if (!output_raw(o, bytes_of(copied, (size_t)(value.data - copied))) ||
            !convert_json_value(o, item, value)) {
            return field != NULL && output_fail_in(o, field);
        }
        copied = value.data + value.size;
    }
    o->depth--;
    return output_raw(o, bytes_of(copied, (size_t)(whole.data + whole.size - copied)));
}

static bool convert_json_value(struct serde_output *o, const struct serde_type *type,
                               struct bytes value)
{
    const uint8_t first = value.data[0];
    int64_t number = 0;
    if (first == '{' && type->meaning == MEANS_SCALED_DECIMAL) {
        return convert_scaled_decimal(o, value);
    }
    if (first == '[' ? type->kind == KIND_ARRAY
                     : first == '{' && (type->kind == KIND_MAP || type->kind == KIND_RECORD)) {
        return convert_json_items(o, type, value);
    }
    if (first == '"' && type->kind == KIND_BYTES) {
        return convert_base64(o, value, type->meaning == MEANS_DECIMAL, type->scale);
    }
    bool is_time =
        (type->kind == KIND_INT32 || type->kind == KIND_INT64) && type->meaning != MEANS_ITSELF;
    return is_time && scalar_read_integer(value, INT64_MAX, &number) == NULL
               ? output_value(o, value_of_integer(type, number))
               : output_raw(o, value);
}

/* NOLINTEND(misc-no-recursion) */

bool json_schema_decode(struct serde_output *o, const struct serde_schema *schema,
                        struct bytes payload)
{
    struct json_reader json = scan_of(payload, NULL);
    struct bytes value;
    if (!scan_value(&json, &value) || json_peek(&json) != 0 || json.at != json.end) {
        return output_fail(o, STATUS_INVALID, "is not valid at byte %zu behind its header",
                           (size_t)(json.at - payload.data) + 1);
    }
    return schema->converts ? convert_json_value(o, schema->root, value) : output_raw(o, value);
}
