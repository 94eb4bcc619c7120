#include "broker/gateway/sns/shapes.h"

#define API_SHAPE(name) sns_shape_##name
#define API_PACKAGE     "com.amazonaws.sns"
#include "lib/aws/api_define.def"

#include "broker/gateway/sns/api.def"
