/* The part of the collector's memory that a user may see: the streams and applications that the cluster
 * shows to the user's own handle. An open view holds the collector's lock, so nothing may block:
 *
 *     AUTO(view_close) struct view view = {0};
 *     if (view_open(&view, call)) { ... } */
#pragma once

#include "apps/console/core/call.h"

struct seen_stream {
    const struct weir_stream *stream;
    const struct tracked_stream *tracked; /* NULL until the collector's next round */
    const struct weir_stream_settings
        *fan_out; /* NULL: unknown, or the user may not list its consumers */
    uint32_t consumers, unknown_lags;
    double lag_ms; /* the greatest that is known, or UNKNOWN */
    const char *lag_app;
};

struct view {
    struct collector *collector;
    struct weir_stream_list *list;
    struct seen_stream *streams; /* by id */
    const struct tracked_app **apps;
    size_t stream_count, app_count;
    bool sees_all_streams, sees_all_apps;
};

/* False: the call has failed. */
bool view_open(struct view *view, struct call *call);
void view_close(struct view *view);

/* NULL: the user cannot see it. */
struct seen_stream *view_stream(const struct view *view, uint32_t id);
const struct tracked_app *view_app(const struct view *view, uint64_t key);
