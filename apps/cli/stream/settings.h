/* The settings of a result of weir_stream_describe(), as `stream describe` shows them. */
#pragma once

#include <weir/admin.h>

#include "base/json.h"

void stream_settings_print(const struct weir_stream *stream);
/* Adds the members that `stream list` does not have. */
void stream_settings_write(struct json *json, const struct weir_stream *stream);
