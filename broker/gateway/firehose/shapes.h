/* The shapes of api.def, such as firehose_shape_PutRecordInput. Constant data: any thread. */
#pragma once

#include "lib/aws/api_shapes.h"

#define API_SHAPE(name) firehose_shape_##name
#include "lib/aws/api_declare.def"

#include "broker/gateway/firehose/api.def"
