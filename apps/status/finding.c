#include "apps/status/finding.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "apps/status/rules.h"

#define HEALTH_CODE(name, cause, way_out) const char health_code_##name[] = #name;
#include "apps/status/codes.def"
#undef HEALTH_CODE

/* False if all findings are problems. */
static bool drop_last_warning(struct judge *judge)
{
    for (size_t i = judge->count; i-- > 0;) {
        if (!judge->finding[i].is_problem) {
            judge->count--;
            memmove(&judge->finding[i], &judge->finding[i + 1],
                    (judge->count - i) * sizeof(judge->finding[0]));
            return true;
        }
    }
    return false;
}

void judge_add(struct judge *judge, const struct about *about, enum severity severity,
               const char *todo, const char *format, ...)
{
    if (judge->count == JUDGE_FINDINGS_MAX) {
        judge->left_out++;
        if (severity == WARNING || !drop_last_warning(judge)) {
            return;
        }
    }
    struct judge_finding *finding = &judge->finding[judge->count++];
    *finding = (struct judge_finding){.is_problem = severity != WARNING,
                                      .stops = severity == OUTAGE,
                                      .code = about->code,
                                      .kind = about->kind};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(finding->what, sizeof(finding->what), format, arguments);
    va_end(arguments);
    (void)snprintf(finding->todo, sizeof(finding->todo), "%s", todo);
    (void)snprintf(finding->name, sizeof(finding->name), "%s", about->name);
    if (about->command != NULL) {
        bool takes_name = about->command[strlen(about->command) - 1] == ' ';
        (void)snprintf(finding->command, sizeof(finding->command), "%s%s", about->command,
                       takes_name ? about->name : "");
    }
}

size_t judge_find(const struct judge *judge, const struct judge_finding *like)
{
    size_t at = 0;
    while (at < judge->count && (strcmp(judge->finding[at].code, like->code) != 0 ||
                                 strcmp(judge->finding[at].name, like->name) != 0)) {
        at++;
    }
    return at;
}

bool judge_has(const struct judge *judge, const char *code, const char *name)
{
    struct judge_finding like = {.code = code};
    (void)snprintf(like.name, sizeof(like.name), "%s", name);
    return judge_find(judge, &like) < judge->count;
}

void judge_duration(uint64_t ms, char out[DURATION_BYTES])
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{86400000, "days"}, {3600000, "hours"}, {60000, "minutes"}, {1000, "s"}};
    size_t i = 0;
    while (i + 1 < sizeof(units) / sizeof(units[0]) && ms < 2 * units[i].ms) {
        i++;
    }
    (void)snprintf(out, DURATION_BYTES, "%" PRIu64 " %s", ms / units[i].ms, units[i].name);
}

void finding_write(const struct judge_finding *finding, struct json *json)
{
    json_string(json, "severity", finding->is_problem ? "problem" : "warning");
    json_bool(json, "stops_records", finding->stops);
    json_string(json, "what", finding->what);
    json_string(json, "what_to_do", finding->todo);
    json_string(json, "code", finding->code);
    json_object_begin(json, "subject");
    json_string(json, "kind", finding->kind);
    json_string(json, "name", finding->name);
    json_object_end(json);
    if (finding->command[0] == '\0') {
        json_null(json, "command");
    } else {
        json_string(json, "command", finding->command);
    }
}
