/* What is said of calls that cannot work, or that work otherwise than people expect. */
#include <stdio.h>

#include "base/text.h"
#include "lib/sql/operator/pattern.h"
#include "lib/sql/plan/call.h"

/* Functions of other dialects. Each name has a blank before and behind it. */
static const struct {
    const char *names, *hint;
} meant[] = {
    {" ROWTIME_TO_TIMESTAMP ", "ROWTIME is a TIMESTAMP already"},
    {" TUMBLE TUMBLE_START TUMBLE_END TUMBLE_ROWTIME HOP HOP_START HOP_END HOP_ROWTIME SESSION SESSION_START SESSION_END SESSION_ROWTIME TUMBLE_PROCTIME HOP_PROCTIME SESSION_PROCTIME WINDOW ",
     "GROUP BY TUMBLE(t, INTERVAL '1' MINUTE), HOP(…) or SESSION(…), and select window_start and window_end"},
    {" UNNEST EXPLODE JSON_ARRAY_ELEMENTS JSONB_ARRAY_ELEMENTS ",
     "FROM s CROSS JOIN UNNEST(s.array) AS t(x)"},
    {" JSON_EXTRACT_PATH_TEXT JSONB_EXTRACT_PATH_TEXT JSON_EXTRACT_STRING ",
     "JSON_VALUE(json, '$.a.b')"},
    {" ROW_TO_JSON ", "JSON_OBJECT('name' VALUE x, …)"},
    {" ROLLUP CUBE ", "write a SELECT for each grouping, with UNION ALL between them"},
    {" CURRENT_WATERMARK ",
     "windows drop late rows by themselves: SELECT * FROM error_stream WHERE ERROR_NAME = 'LATE_ROW'"},
    {" GETDATE ", "ROWTIME is the time of the row"},
    {" IFF DECODE ", "CASE WHEN … THEN … ELSE … END"},
    {" ISNULL ", "COALESCE(a, b)"},
    {" STRLEN ", "CHAR_LENGTH(text)"},
    {" MID ", "SUBSTRING(text FROM start FOR length)"},
    {" CHARINDEX CONTAINS ", "POSITION(part IN text)"},
    {" REGEXP_SUBSTR REGEXP_MATCH REGEXP_MATCHES ", "REGEXP_EXTRACT(text, pattern, group)"},
    {" URL_EXTRACT_HOST URL_EXTRACT_PATH ", "PARSE_URL(url, 'HOST'), or 'PATH'"},
    {" MASK_LEFT MASK_RIGHT MASK_KEEP_LEFT MASK_KEEP_RIGHT TRANSLATE ",
     "REGEXP_REPLACE(text, pattern, replacement)"},
    {" DATETRUNC TIMESTAMP_TRUNC ", "DATE_TRUNC('minute', t)"},
    {" DATEPART ", "EXTRACT(HOUR FROM t)"},
    {" DATE_ADD DATEADD DATE_SUB TIMESTAMPSUB ",
     "t + INTERVAL '1' HOUR, or TIMESTAMPADD(MONTH, 1, t)"},
    {" DATE_DIFF DATEDIFF AGE ", "TIMESTAMPDIFF(SECOND, earlier, later)"},
    {" STRFTIME ", "DATE_FORMAT(t, 'yyyy-MM-dd HH:mm:ss')"},
    {" STRPTIME ", "TO_TIMESTAMP(text, 'yyyy-MM-dd HH:mm:ss')"},
    {" EPOCH_MS ", "TO_TIMESTAMP(milliseconds)"},
    {" SAFE_CAST CONVERT ", "CAST(x AS type), or TRY_CAST(x AS type)"},
    {" HASH HASH_CODE CRC32 ", "MD5(text) or SHA256(text)"},
    {" RAND RANDOM UUID GEN_RANDOM_UUID ",
     "random values are not supported, since a replay must produce the same rows: use MD5(SHARD_ID || SEQUENCE_NUMBER)"},
    {" ROW_NUMBER RANK DENSE_RANK TOPK TOPKDISTINCT MAX_BY MIN_BY ARG_MAX ARG_MIN MODE ",
     "QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY x DESC) <= 3"},
    {" LEAD ", "following rows are not supported; LAG returns a preceding row"},
    {" APPROX_DISTINCT ", "COUNT(DISTINCT x)"},
    {" FIRST LAST ", "FIRST_VALUE(x), LAST_VALUE(x)"},
    {" QUANTILE NTILE PERCENT_RANK ", "PERCENTILE_CONT(0.95) WITHIN GROUP (ORDER BY x)"},
    {" COLLECT GROUP_CONCAT ", "ARRAY_AGG(x), or LISTAGG(x, ',')"},
    {" HISTOGRAM ", "add the value to GROUP BY, and select COUNT(*)"},
    {" CORR COVAR_POP ",
     "AVG(x * y) - AVG(x) * AVG(y) is the covariance; divide it by both STDDEV_POP for the correlation"},
};

/* Those that are not in the table of functions. */
static const char *const others[] = {
    "COUNT",       "SUM",       "AVG",      "MIN",      "MAX",     "STDDEV_POP",
    "STDDEV_SAMP", "VAR_POP",   "VAR_SAMP", "EVERY",    "EXP_AVG", "FIRST_VALUE",
    "LAST_VALUE",  "NTH_VALUE", "FLOOR",    "CEILING",  "STEP",    "EXTRACT",
    "CAST",        "COALESCE",  "NULLIF",   "MONOTONIC"};

struct expression *call_unknown(struct call *call)
{
    enum { NAMES_MAX = 128, OTHERS = sizeof(others) / sizeof(others[0]) };
    struct bytes names[NAMES_MAX + OTHERS];
    char hint[256] = "";
    const char *usage = sql_function_usage(call->node->name);
    if (is_call(call->node, "INTERVAL MONTHS")) {
        return call_refuse(
            call,
            "write t + INTERVAL '1' MONTH, DATE_TRUNC('month', t) or TIMESTAMPDIFF(MONTH, from, to)",
            "months and years can only be added to a time, or subtracted from it");
    }
    if (usage) {
        (void)snprintf(hint, sizeof(hint), "write %.*s%s", NAME_ARGUMENTS(call->node->name), usage);
        return call_refuse(call, hint, "wrong number of arguments for this function");
    }
    for (size_t i = 0; i < sizeof(meant) / sizeof(meant[0]); i++) {
        if (is_among(call->node->name, meant[i].names)) {
            (void)snprintf(hint, sizeof(hint), "%s", meant[i].hint);
        }
    }
    size_t count = function_names(names, NAMES_MAX);
    for (size_t i = 0; i < OTHERS; i++) {
        names[count++] = bytes_of_string(others[i]);
    }
    /* Any name of three letters is near another one. */
    struct bytes near = name_nearest(call->node->name, names, count);
    if (hint[0] == '\0' && near.size > 0 && call->node->name.size > 3) {
        (void)snprintf(hint, sizeof(hint), "did you mean %.*s?", NAME_ARGUMENTS(near));
    }
    plan_error(call->binder->planner, call->node->place,
               hint[0]
                   ? hint
                   : "define it: CREATE FUNCTION name (x type, …) RETURNS type RETURN expression",
               "there is no function %.*s", NAME_ARGUMENTS(call->node->name));
    return NULL;
}

struct expression *call_misfit(struct call *call, const struct function *function)
{
    char given[160] = "", hint[256];
    const char *remedy = "", *parameter = function->parameters;
    for (size_t i = 0, at = 0; i < call->count && at < 120; i++) {
        char name[TYPE_TEXT_BYTES];
        struct type type = call->arguments[i]->type;
        type_print(type, name);
        at += (size_t)snprintf(given + at, sizeof(given) - at, "%s%s", i > 0 ? ", " : "", name);
        parameter += *parameter == '?';
        if (*parameter == 't' && !type_has_bytes(type)) {
            remedy = "; CAST(x AS VARCHAR) converts to text";
        } else if (*parameter == 'i' && !type_is_integer(type) && !type_is_time(type)) {
            remedy = "; CAST(x AS BIGINT) converts to an integer";
        } else if (*parameter == 'd' && type_is_text(type)) {
            remedy = "; CAST(x AS DOUBLE) converts to a number";
        } else if (*parameter == 'm' && !type_is_time(type)) {
            remedy = type_is_text(type) ? "; CAST(x AS TIMESTAMP) converts to a timestamp"
                                        : "; TO_TIMESTAMP(milliseconds) converts to a timestamp";
        }
        parameter += *parameter != '\0';
    }
    (void)snprintf(hint, sizeof(hint), "write %s%s", function->usage, remedy);
    plan_error(call->binder->planner, call->node->place, hint, "%.*s does not take (%s)",
               NAME_ARGUMENTS(call->node->name), given);
    return NULL;
}

const char *arithmetic_hint(struct type left, char sign, struct type right)
{
    bool has_text = type_is_text(left) || type_is_text(right);
    if (left.kind == TYPE_INTERVAL || right.kind == TYPE_INTERVAL) {
        return has_text ? "convert it: CAST(… AS TIMESTAMP)"
                        : "TO_TIMESTAMP(milliseconds) converts a number to a timestamp";
    }
    if (type_is_time(left) || type_is_time(right)) {
        return "write t + INTERVAL '1' DAY, or compute with UNIX_TIMESTAMP(t), in milliseconds";
    }
    return !has_text     ? NULL
           : sign == '+' ? "concatenate strings with ||"
                         : "convert it: CAST(… AS DOUBLE)";
}

const char *conversion_hint(struct type from, struct type to)
{
    if ((type_is_number(from) && type_is_time(to)) || (type_is_time(from) && type_is_number(to))) {
        return "TO_TIMESTAMP(milliseconds) converts a number to a timestamp, UNIX_TIMESTAMP(t) converts it back";
    }
    return NULL;
}

void call_check_comparison(struct call *call)
{
    struct plan *plan = call->binder->planner->plan;
    bool is_equality = is_call(call->node, "=") || is_call(call->node, "<>");
    for (size_t i = 0; is_equality && i < 2; i++) {
        struct type type = call->arguments[i]->type, other = call->arguments[!i]->type;
        const struct node *node = call->node->arguments.list[i];
        union cell value;
        if (node->kind == NODE_LITERAL && type.kind == TYPE_NULL) {
            plan_warn(plan, node->place, "write IS NULL or IS NOT NULL",
                      "a comparison with NULL is never true");
        } else if (node->kind == NODE_LITERAL && type_is_text(type) && type_is_text(other) &&
                   call->node->arguments.list[!i]->kind == NODE_NAME &&
                   constant_of(call->arguments[i], &value) &&
                   (uint64_t)utf8_length(value.text) > other.length) {
            plan_warn(plan, node->place,
                      "longer values are truncated: increase the column's length",
                      "this text never equals a column of %u characters", other.length);
        }
    }
}

static bool has_text(struct bytes format, const char *text)
{
    return format.size > 0 && memmem(format.data, format.size, text, strlen(text)) != NULL;
}

/* YYYY-MM-DD is valid in Java, but means the week's year and the day of the year. */
static char unsupported_letter(struct time_pattern pattern)
{
    if (time_pattern_count(pattern, "Y") > 0 && time_pattern_count(pattern, "w") == 0) {
        return 'Y';
    }
    if (time_pattern_count(pattern, "D") == 2) {
        return 'D';
    }
    return time_pattern_unknown_letter(pattern);
}

static bool has_optional_section(struct time_pattern pattern)
{
    bool has = false;
    for (struct time_token token; time_pattern_next(&pattern, &token);) {
        has |= !pattern.is_quoted && token.text.data[0] == '[';
    }
    return has;
}

bool call_check_format(struct call *call, enum time_dialect dialect)
{
    static const char hint[] =
        "use Java's pattern letters, as in 'yyyy-MM-dd HH:mm:ss.SSS'; put literal letters in doubled quotes, as in ''T''";
    struct planner *planner = call->binder->planner;
    struct place place = call->node->arguments.list[0]->place;
    union cell constant;
    if (!constant_of(call->arguments[0], &constant)) {
        return true;
    }
    struct bytes format = constant.text;
    const struct time_pattern pattern = {.dialect = dialect, .rest = format};
    char letter = unsupported_letter(pattern);
    if (letter != 0 && !(planner->given && planner->given->is_lenient)) {
        plan_error(planner, place, hint, "the letter %c is not supported in a time format", letter);
        return false;
    }
    if (has_text(format, "yy-mm") || has_text(format, "mm-dd") || has_text(format, "dd/mm") ||
        has_text(format, "mm/dd") || has_text(format, "dd.mm") || has_text(format, "yymm")) {
        plan_refuse_new(planner, place, "write MM", "mm is the minute, not the month");
    } else if (has_text(format, "H:MM") || has_text(format, "h:MM")) {
        plan_refuse_new(planner, place, "write mm", "MM is the month, not the minute");
    } else if (has_text(format, "mm:SS")) {
        plan_refuse_new(planner, place, "write ss", "SS is the millisecond, not the second");
    } else if (has_text(format, "%")) {
        plan_warn(planner->plan, place, hint, "%% is a literal character in a time format");
    } else if (planner->is_standard && has_optional_section(pattern)) {
        plan_warn(planner->plan, place, "leave the brackets out, or quote them as in ''[''",
                  "[ is a literal character in a time format, and begins no optional section");
    }
    return true;
}

void call_check_milliseconds(struct call *call)
{
    const struct node *node = call->node->arguments.list[0];
    bool is_divided = is_call(node, "/") && node->arguments.list[1]->value.integer == MS_SECOND;
    if (is_divided || (node->kind == NODE_NAME && call->arguments[0]->type.kind == TYPE_INTEGER)) {
        plan_warn(call->binder->planner->plan, node->place, "TO_TIMESTAMP_LTZ(x, 0) takes seconds",
                  "this is read as milliseconds since 1970, but looks like seconds");
    }
}

bool call_check(struct call *call)
{
    struct bytes name = call->node->name;
    union cell format;
    if (is_call(call->node, "TO_TIMESTAMP") && call->binder->planner->is_standard) {
        call_check_milliseconds(call);
    }
    if (is_call(call->node, "TSDIFF")) {
        plan_warn(call->binder->planner->plan, call->node->place,
                  "AWS's own examples assume a - b: if a is the later time, swap the arguments, "
                  "or write UNIX_TIMESTAMP(a) - UNIX_TIMESTAMP(b)",
                  "TSDIFF(a, b) is b - a, which is negative when a is the later time");
    }
    if (is_call(call->node, "REGEX_REPLACE") && constant_of(call->arguments[2], &format) &&
        (has_text(format.text, "$1") || has_text(format.text, "\\1"))) {
        plan_warn(call->binder->planner->plan, call->node->arguments.list[2]->place,
                  "SUBSTRING(text FROM pattern) and REGEX_LOG_PARSE extract parts of a string",
                  "the replacement is plain text: it cannot refer to capture groups");
    }
    if (has_text(name, "REGEXP_") && constant_of(call->arguments[1], &format)) {
        if (!pattern_is_valid(format.text)) {
            plan_error(call->binder->planner, call->node->arguments.list[1]->place,
                       "put a backslash before a literal ( ) [ ] { } * + or ?",
                       "this is no regular expression");
            return false;
        }
    }
    bool has_format = has_text(name, "CHAR_TO_") || has_text(name, "_TO_CHAR");
    return !has_format || call_check_format(call, TIME_DIALECT_KINESIS);
}
