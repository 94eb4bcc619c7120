/* Linked into a copy of weir-analyst, this makes its blocking requests fail as when a controller or a broker
 * does not respond. WEIR_FAIL has the names of the requests below, between commas. Each fails once for every
 * call stack, so a scenario passes through all of its error paths. With "always" among them, it keeps failing. */
#include <execinfo.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <weir/definitions.h>
#include <weir/weir.h>

#include "base/crc32c.h"
#include "base/trace.h"

enum { FRAMES_MAX = 32, STACKS_MAX = 1 << 20 };

static bool fails(const char *request, struct weir_error *error)
{
    static atomic_bool has_failed[STACKS_MAX];
    const char *wanted = getenv("WEIR_FAIL");
    void *frames[FRAMES_MAX];
    const size_t size = (size_t)backtrace(frames, FRAMES_MAX) * sizeof(*frames);
    if (!wanted || !strstr(wanted, request) ||
        (atomic_exchange(&has_failed[crc32c(0, frames, size) % STACKS_MAX], true) &&
         !strstr(wanted, "always"))) {
        return false;
    }
    trace(TRACE_INFO, "test", "failing a request: %s", request);
    *error = (struct weir_error){.status = WEIR_UNAVAILABLE, .text = "an injected failure"};
    return true;
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
__typeof__(weir_stream_describe) __real_weir_stream_describe, __wrap_weir_stream_describe;
__typeof__(weir_reader_open) __real_weir_reader_open, __wrap_weir_reader_open;
__typeof__(weir_define) __real_weir_define, __wrap_weir_define;

enum weir_status __wrap_weir_stream_describe(struct weir_client *client, const char *name,
                                             bool ask_leaders, uint32_t timeout_ms,
                                             struct weir_stream **out, struct weir_error *error)
{
    if (fails(ask_leaders ? "status" : "describe", error)) {
        return error->status;
    }
    const bool leaders_respond = ask_leaders && !fails("leaders", &(struct weir_error){0});
    return __real_weir_stream_describe(client, name, leaders_respond, timeout_ms, out, error);
}

enum weir_status __wrap_weir_reader_open(struct weir_client *client, const char *stream,
                                         uint32_t shard, const struct weir_reader_options *options,
                                         uint32_t timeout_ms, struct weir_reader **out,
                                         struct weir_error *error)
{
    return fails("read", error)
               ? error->status
               : __real_weir_reader_open(client, stream, shard, options, timeout_ms, out, error);
}

enum weir_status __wrap_weir_define(struct weir_client *client,
                                    const struct weir_define_options *options, uint32_t timeout_ms,
                                    struct weir_definitions **out, struct weir_error *error)
{
    return options->what == WEIR_DEFINE_GET && fails("definition", error)
               ? error->status
               : __real_weir_define(client, options, timeout_ms, out, error);
}
/* NOLINTEND(bugprone-reserved-identifier) */
