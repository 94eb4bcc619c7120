/* Streams as the Kinesis API asks for them. Thread and lifetimes as in route.h; NULL: there is none. */
#pragma once

#include "base/bytes.h"
#include "proto/route/route.h"

/* By its StreamId, with or without the dash. */
const struct route_stream *route_stream_by_api_id(const struct route *route, struct bytes id);
/* The first in the order of names whose name is above this one. */
const struct route_stream *route_stream_after(const struct route *route, const char *name);
