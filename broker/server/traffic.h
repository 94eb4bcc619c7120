/* TRAFFIC: the counters of the streams that the caller is shown, or of the shards of one. */
#pragma once

#include "broker/server/counts.h"
#include "broker/server/judge.h"

struct traffic_source {
    const struct counts *counts;
    const struct api *api;
    const struct judge *judge;
    uint64_t boot;
};

/* Replies before it returns. False: it is another method. */
bool traffic_called(const struct traffic_source *source, struct session_call *call);
