/* Times as numbers since 1970. Flink counts seconds where ksqlDB and Kinesis Data Analytics count
 * milliseconds, in functions of the same names. The unit follows from the SQL, never from a value. */
#include "lib/sql/plan/call.h"

static scalar_fn *built_in(const char *name)
{
    return function_find(bytes_of_string(name), NULL)->run;
}

/* ROWTIME, WINDOWSTART or UNIX_TIMESTAMP(t). */
static bool is_milliseconds(const struct expression *e)
{
    return type_is_time(e->type) || e->scalar == built_in("UNIX_TIMESTAMP");
}

struct expression *call_from_epoch(struct call *call, int64_t is_seconds)
{
    struct type time = type_of(TYPE_TIMESTAMP);
    is_seconds = is_seconds && !is_milliseconds(call->arguments[0]);
    if (!is_seconds && !type_is_number(call->arguments[0]->type)) {
        return call_as(call, 0, time, "this");
    }
    if (!is_seconds) {
        call_check_milliseconds(call);
    }
    if (!call_as(call, 0, type_of(is_seconds ? TYPE_DOUBLE : TYPE_BIGINT), "this")) {
        return NULL;
    }
    struct expression *e =
        call_scalar(call, time, is_seconds ? scalar_from_seconds : built_in("TO_TIMESTAMP"));
    if (e) {
        e->subject = is_seconds
                         ? "FROM_UNIXTIME takes seconds here; for milliseconds write TO_TIMESTAMP"
                         : "reading milliseconds since 1970 ";
    }
    return e;
}

struct expression *call_epoch_seconds(struct call *call, int64_t unused)
{
    (void)unused;
    if (call->arguments[0]->type.kind == TYPE_INTERVAL) {
        (void)call_as(call, 0, type_of(TYPE_INTERVAL), "this"); /* without its own unit */
        return call_as(call, 0, type_of(TYPE_DOUBLE), "this");
    }
    return call_as(call, 0, type_of(TYPE_TIMESTAMP), "this")
               ? call_scalar(call, type_of(TYPE_BIGINT), scalar_to_seconds)
               : NULL;
}

/* ksqlDB's gives a TIMESTAMP, Flink's text. */
struct expression *call_from_unixtime(struct call *call, int64_t unused)
{
    (void)unused;
    if (follows_ksqldb(call->binder->planner) || is_milliseconds(call->arguments[0])) {
        return call_from_epoch(call, false);
    }
    struct type text = type_of(TYPE_VARCHAR);
    const union cell format = {.text = bytes_of_string("yyyy-MM-dd HH:mm:ss")};
    struct expression *arguments[] = {expression_constant(call->arena, text, format),
                                      call_from_epoch(call, true)};
    return arguments[1] ? scalar_new(call->binder, call->node, text, built_in("TIMESTAMP_TO_CHAR"),
                                     arguments, 2)
                        : NULL;
}

struct expression *call_unix_timestamp(struct call *call, int64_t is_parsed)
{
    struct planner *planner = call->binder->planner;
    if (!planner->is_standard) {
        return call_refuse(
            call, "write UNIX_TIMESTAMP(t), with ROWTIME or CHAR_TO_TIMESTAMP('format', text)",
            "in the Kinesis dialect, UNIX_TIMESTAMP takes one TIMESTAMP");
    }
    bool is_seconds = is_parsed && !follows_ksqldb(planner);
    planner->has_unix_seconds |= is_seconds;
    planner->has_unix_ms |= !is_seconds;
    if (planner->has_unix_seconds && planner->has_unix_ms) {
        plan_warn(
            planner->plan, call->node->place,
            "EXTRACT(EPOCH FROM t) gives the seconds of a TIMESTAMP",
            "UNIX_TIMESTAMP is used in two units: milliseconds for a TIMESTAMP, and otherwise seconds");
    }
    return call_as(call, 0, type_of(TYPE_TIMESTAMP), "this")
               ? call_scalar(call, type_of(TYPE_BIGINT),
                             is_seconds ? scalar_to_seconds : built_in("UNIX_TIMESTAMP"))
               : NULL;
}

bool call_use_times_as_numbers(struct call *call)
{
    if (!follows_ksqldb(call->binder->planner) || call->count != 2 ||
        !is_among(call->node->name, " + - * / MOD = <> < <= > >= ")) {
        return true;
    }
    for (size_t i = 0; i < 2; i++) {
        struct expression **own = &call->arguments[i];
        struct type other = call->arguments[!i]->type;
        bool is_difference = is_call(call->node, "-") && other.kind == TYPE_TIMESTAMP;
        if ((*own)->type.kind == TYPE_TIMESTAMP && (type_is_number(other) || is_difference)) {
            *own = scalar_new(call->binder, call->node, type_of(TYPE_BIGINT),
                              built_in("UNIX_TIMESTAMP"), own, 1);
        }
        if (!*own) {
            return false;
        }
    }
    return true;
}
