/* The shapes of api.def, such as sqs_shape_SendMessage. Constant data: any thread. */
#pragma once

#include "lib/aws/api_shapes.h"

#define API_SHAPE(name) sqs_shape_##name
#include "lib/aws/api_declare.def"

#include "broker/gateway/sqs/api.def"
