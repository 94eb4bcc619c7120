/* The shapes of api.def, such as sns_shape_Publish. Constant data: any thread. */
#pragma once

#include "lib/aws/api_shapes.h"

#define API_SHAPE(name) sns_shape_##name
#include "lib/aws/api_declare.def"

#include "broker/gateway/sns/api.def"
