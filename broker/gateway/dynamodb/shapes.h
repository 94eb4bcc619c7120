/* The shapes of api.def, such as dynamodb_shape_PutItemInput. Constant data: any thread. */
#pragma once

#include "lib/aws/api_shapes.h"

#define API_SHAPE(name) dynamodb_shape_##name
#include "lib/aws/api_declare.def"

#include "broker/gateway/dynamodb/api.def"

/* The name in the ARN of a table, borrowed from it; any other text as it is. */
struct bytes table_name_of(struct bytes text);
