#include "broker/gateway/dynamodb/shapes.h"

#include "lib/aws/validate.h"

enum { BATCH_WRITE_MAX = 25 };

struct bytes table_name_of(struct bytes text)
{
    static const char kind[] = ":table/";
    const uint8_t *at = text.size > 4 && memcmp(text.data, "arn:", 4) == 0
                            ? memmem(text.data, text.size, kind, sizeof(kind) - 1)
                            : NULL;
    size_t skipped = at == NULL ? 0 : (size_t)(at - text.data) + sizeof(kind) - 1;
    return skipped == 0 ? text : bytes_of(text.data + skipped, text.size - skipped);
}

enum status dynamodb_check_batch_write(const struct value *input, struct arena *arena,
                                       uint32_t *out_count, struct api_error *error)
{
    uint32_t count = 0;
    VALUE_FOR_EACH(table, value_get(input, "RequestItems"))
    {
        count += value_count(table);
    }
    *out_count = count;
    if (count == 0) {
        return validate_reject(error, arena, NULL, "requestItems",
                               "have length greater than or equal to 1");
    }
    if (count > BATCH_WRITE_MAX) {
        return validate_reject(error, arena, NULL, "requestItems",
                               "have length less than or equal to %d", BATCH_WRITE_MAX);
    }
    return STATUS_OK;
}

static bool is_table(struct bytes text)
{
    struct bytes name = table_name_of(text);
    return name.size >= 3 && name.size <= 255 && pattern_matches(PATTERN_NAME, name);
}

#define API_SHAPE(name) dynamodb_shape_##name
#define API_PACKAGE     "com.amazonaws.dynamodb.v20120810"
#include "lib/aws/api_define.def"

#include "broker/gateway/dynamodb/api.def"
