#include "broker/gateway/dynamodb/shapes.h"

#include "lib/aws/validate.h"

struct bytes table_name_of(struct bytes text)
{
    static const char kind[] = ":table/";
    const uint8_t *at = text.size > 4 && memcmp(text.data, "arn:", 4) == 0
                            ? memmem(text.data, text.size, kind, sizeof(kind) - 1)
                            : NULL;
    size_t skipped = at == NULL ? 0 : (size_t)(at - text.data) + sizeof(kind) - 1;
    return skipped == 0 ? text : bytes_of(text.data + skipped, text.size - skipped);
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
