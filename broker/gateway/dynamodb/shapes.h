/* The shapes of api.def, such as dynamodb_shape_PutItemInput. Constant data: any thread. */
#pragma once

#include "lib/aws/api.h"

#define API_SHAPE(name) dynamodb_shape_##name
#include "lib/aws/api_declare.def"

#include "broker/gateway/dynamodb/api.def"

/* The name in the ARN of a table, borrowed from it; any other text as it is. */
struct bytes table_name_of(struct bytes text);

/* Counts the writes of a valid BatchWriteItemInput over all its tables. INVALID with *error filled
 * unless there are 1 to 25; NO_MEMORY too. */
NODISCARD enum status dynamodb_check_batch_write(const struct value *input, struct arena *arena,
                                                 uint32_t *out_count, struct api_error *error);
