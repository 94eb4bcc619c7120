/* Checks the SQL of an application, and computes its next body. */
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/requests/internal.h"
#include "apps/analytics/tables/tables.h"
#include "base/text.h"

enum { MESSAGE_BYTES_MAX = 8192 };

/* Lines count from the start of the user's code. */
static void reject_code(struct request *request, struct bytes sql, const struct sql_errors *errors)
{
    size_t code_offset = (size_t)value_int(request->in, "code_offset", 0);
    uint32_t lines_before = 0;
    struct buf text = {0};
    for (size_t i = 0; i < code_offset && i < sql.size; i++) {
        lines_before += sql.data[i] == '\n' ? 1 : 0;
    }
    for (size_t i = 0; i < errors->count; i++) {
        struct sql_error error = errors->list[i];
        bool is_code = error.place.line > lines_before;
        error.place.line -= is_code ? lines_before : 0;
        sql_error_print(&error, is_code ? "ApplicationCode" : "InputSchema", sql, &text);
    }
    request_reject(request,
                   errors->count > 0 ? "CodeValidationException" : "ServiceUnavailableException",
                   utf8_cut(buf_bytes(&text), MESSAGE_BYTES_MAX));
    buf_release(&text);
}

static void write_result(struct request *request, struct definition_body body)
{
    body.sql = body.api = (struct bytes){0};
    memset(body.tables, 0, sizeof(body.tables));
    json_key(&request->out, bytes_of_string("result"));
    definition_write(&body, &request->out);
}

static void prepare(struct request *request, const struct definition_body *old, struct plan *plan)
{
    bool starts_over = old->sql.size == 0 || value_has(request->in, "start");
    const struct preparation p = {.client = request->client,
                                  .timeout_ms = REQUEST_CALL_MS,
                                  .plan = plan,
                                  .old = old,
                                  .name = value_text(&request->arena, request->in, "application"),
                                  .starts_over = starts_over,
                                  .is_first_run = value_bool(request->in, "is_first_run", false),
                                  .accepts_loss = value_is(request->in, "loss", "ACCEPT"),
                                  .rejects_loss = value_is(request->in, "loss", "REFUSE"),
                                  .version = (uint32_t)value_int(request->in, "version", 0) + 1,
                                  .now_ms = value_int(request->in, "now_ms", 0)};
    struct forecast forecast;
    struct weir_error error = {0};
    struct definition_body body = *old;
    body.sql = value_bytes(request->in, "sql");
    body.table_count = plan->table_count;
    if (starts_over) {
        body.begin++;
        body.from = value_is(request->in, "start", "TRIM_HORIZON") ? DEFINITION_FROM_TRIM_HORIZON
                                                                   : DEFINITION_FROM_NOW;
        body.since_ms = p.now_ms;
    }
    if (body.table_count > 0 && body.table_count != old->table_count) {
        request_reject(
            request, "InvalidArgumentException",
            bytes_of_string("Reference tables are files. Change them with weirctl sql update."));
    } else if (definition_prepare(&p, &body, &forecast, &error) != WEIR_OK ||
               (!forecast.dropped.name && forecast_check(&p, &forecast, &error) != WEIR_OK)) {
        request_fail(request, &error);
    } else if (forecast.dropped.name) {
        request_reject(
            request, "InvalidArgumentException",
            arena_format(
                &request->arena,
                "Starting over would lose the state of the %s, because %s. Start at LAST_STOPPED_POINT to keep it. Or confirm with SKIP_RESTORE_FROM_SNAPSHOT in version 2 of the API, or with weirctl sql start --from --accept-loss.",
                forecast.dropped.name, forecast.dropped.cause));
    } else if (forecast.lost > 0 && !starts_over && !p.accepts_loss) {
        request_reject(
            request, "InvalidArgumentException",
            arena_format(
                &request->arena,
                "The state of the %s would be lost, because it has changed and its input has expired in part or is compacted. Confirm with AllowNonRestoredState in version 2 of the API, or with weirctl sql update --accept-loss.",
                forecast.states[0].name));
    } else {
        write_result(request, body);
    }
}

/* If the application has changed since the broker read it, the controllers reject the result. */
void request_compile(struct request *request)
{
    const char *name = value_text(&request->arena, request->in, "application");
    struct bytes sql = value_bytes(request->in, "sql");
    struct definition_body old = {0};
    struct sql_errors errors = {0};
    if (name == NULL ||
        (value_int(request->in, "version", 0) > 0 &&
         !tables_fetch_body(request->client, name, REQUEST_CALL_MS, &request->arena, &old))) {
        request_reject(request, "ServiceUnavailableException",
                       bytes_of_string("The worker cannot read the application."));
        return;
    }
    /* A start, or a change of the configuration alone, must work during an upgrade too. */
    const bool keeps_text = old.sql.size > 0 && bytes_equal(sql, old.sql);
    const struct plan_given given =
        keeps_text ? definition_given(&old) : definition_next_given(&old, false, &request->arena);
    struct plan *plan = request->arena.failed ? NULL : plan_new(sql, &given, &errors);
    if (plan != NULL) {
        prepare(request, &old, plan);
    } else {
        reject_code(request, sql, &errors);
    }
    plan_free(plan);
}
