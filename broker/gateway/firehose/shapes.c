#include "broker/gateway/firehose/shapes.h"

#define API_SHAPE(name) firehose_shape_##name
#define API_PACKAGE     "com.amazonaws.firehose.v20150804"
#include "lib/aws/api_define.def"

#include "broker/gateway/firehose/api.def"
