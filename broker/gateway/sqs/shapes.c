#include "broker/gateway/sqs/shapes.h"

#define API_SHAPE(name) sqs_shape_##name
#define API_PACKAGE     "com.amazonaws.sqs"
#include "lib/aws/api_define.def"

#include "broker/gateway/sqs/api.def"
