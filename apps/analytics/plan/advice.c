/* What is said of calls that cannot work, or that work otherwise than people expect. */
#include <stdio.h>

#include "apps/analytics/plan/call.h"
#include "base/text.h"

/* Functions of other dialects. Each name has a blank before and behind it. */
static const struct {
    const char *names, *hint;
} meant[] = {
    {" ROWTIME_TO_TIMESTAMP ", "ROWTIME is a TIMESTAMP already"},
    {" SESSION ",
     "session windows are not supported. WINDOWED BY STAGGER (PARTITION BY … RANGE INTERVAL …) also starts at a key's first row, but has a fixed length: inactivity does not close it"},
    {" TUMBLE TUMBLE_START ", "GROUP BY …, STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"},
    {" TUMBLE_END TUMBLE_ROWTIME ", "ROWTIME alone is the end of the window"},
    {" HOP HOP_START HOP_END ",
     "use a sliding window: OVER (PARTITION BY … RANGE INTERVAL '1' MINUTE PRECEDING)"},
    {" JSON_VALUE JSON_EXTRACT JSON_QUERY EXTRACTJSONFIELD GET_JSON_OBJECT UNNEST EXPLODE ",
     "add a column with a MAPPING '$.path' to the input"},
    {" NOW GETDATE PROCTIME CURRENT_TIMESTAMP ", "CURRENT_ROW_TIMESTAMP is the time of the row"},
    {" IF IIF IFF DECODE GREATEST LEAST SIGN ", "CASE WHEN … THEN … ELSE … END"},
    {" IFNULL NVL ISNULL ", "COALESCE(a, b)"},
    {" CONCAT CONCAT_WS ", "concatenate strings with ||"},
    {" LENGTH LEN STRLEN ", "CHAR_LENGTH(text)"},
    {" UCASE LCASE ", "UPPER(text), LOWER(text)"},
    {" LEFT RIGHT MID ", "SUBSTRING(text FROM start FOR length)"},
    {" INSTR STRPOS LOCATE CHARINDEX CONTAINS ", "POSITION(part IN text)"},
    {" STARTS_WITH ENDS_WITH ", "text LIKE 'start%'"},
    {" REPLACE REGEXP_REPLACE ", "REGEX_REPLACE(text, pattern, replacement, 1, 0)"},
    {" REGEXP_EXTRACT REGEXP_SUBSTR SPLIT_PART SPLIT_INDEX SPLIT ", "SUBSTRING(text FROM pattern)"},
    {" REGEXP_LIKE REGEXP_MATCHES ", "text SIMILAR TO pattern"},
    {" LOG LOG2 ", "LN(x) is to the base e, LOG10(x) to the base 10, LN(x) / LN(b) to the base b"},
    {" POW ", "POWER(x, y)"},
    {" TRUNC TRUNCATE ",
     "FLOOR(x) and CEIL(x) round to an integer; FLOOR(t TO DAY) truncates a time"},
    {" DATE_TRUNC DATETRUNC TIMESTAMP_TRUNC ", "FLOOR(t TO MINUTE)"},
    {" TIME_BUCKET DATE_BIN ", "STEP(t BY INTERVAL '5' MINUTE)"},
    {" DATE_PART DATEPART YEAR MONTH DAY HOUR MINUTE SECOND ", "EXTRACT(HOUR FROM t)"},
    {" DATE_ADD DATEADD DATE_SUB TIMESTAMPADD ", "t + INTERVAL '1' HOUR"},
    {" DATE_DIFF DATEDIFF TIMESTAMPDIFF ",
     "UNIX_TIMESTAMP(later) - UNIX_TIMESTAMP(earlier), in ms"},
    {" DATE_FORMAT TO_CHAR STRFTIME FORMAT_TIMESTAMP TIMESTAMPTOSTRING ",
     "TIMESTAMP_TO_CHAR('yyyy-MM-dd HH:mm:ss', t)"},
    {" TO_DATE STRPTIME PARSE_TIMESTAMP STRINGTOTIMESTAMP ",
     "CHAR_TO_TIMESTAMP('yyyy-MM-dd HH:mm:ss', text)"},
    {" FROM_UNIXTIME TO_TIMESTAMP_LTZ EPOCH_MS ", "TO_TIMESTAMP(milliseconds)"},
    {" TRY_CAST SAFE_CAST CONVERT ", "CAST(x AS type); a row that fails goes to error_stream"},
    {" MD5 SHA1 SHA2 SHA256 HASH CRC32 ", "hash functions are not supported"},
    {" RAND RANDOM UUID ", "random values are not supported: a replay must produce the same rows"},
    {" ROW_NUMBER RANK DENSE_RANK ", "GROUP_RANK numbers the rows of a window"},
    {" LEAD ", "following rows are not supported; LAG returns a preceding row"},
    {" COUNT_IF COUNTIF ", "COUNT(CASE WHEN … THEN 1 END)"},
    {" COUNT_DISTINCT APPROX_COUNT_DISTINCT APPROX_DISTINCT ", "COUNT(DISTINCT x)"},
    {" VARIANCE ", "VAR_SAMP(x), or VAR_POP(x)"},
    {" BOOL_AND BOOL_OR ", "EVERY(condition), ANY(condition)"},
    {" FIRST LAST ANY_VALUE LATEST_BY_OFFSET EARLIEST_BY_OFFSET ", "FIRST_VALUE(x), LAST_VALUE(x)"},
    {" MEDIAN MODE PERCENTILE PERCENTILE_CONT PERCENTILE_DISC APPROX_PERCENTILE QUANTILE LISTAGG "
     "STRING_AGG ARRAY_AGG COLLECT_LIST COLLECT_SET CORR ",
     "this aggregate is not supported; use one of COUNT, SUM, AVG, MIN, MAX, STDDEV_SAMP, VAR_SAMP, FIRST_VALUE, LAST_VALUE, EVERY and ANY"},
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
    char hint[256] = "", word[132];
    (void)snprintf(word, sizeof(word), " %.*s ", NAME_ARGUMENTS(call->node->name));
    for (size_t i = 0; i < sizeof(meant) / sizeof(meant[0]); i++) {
        if (strstr(meant[i].names, word)) {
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
    plan_error(call->binder->planner, call->node->place, hint, "there is no function %.*s",
               NAME_ARGUMENTS(call->node->name));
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
        if (is_call(call->node, "TO_TIMESTAMP") && type_is_text(type)) {
            remedy = "; parse text with CAST(x AS TIMESTAMP) or CHAR_TO_TIMESTAMP('format', x)";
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

static bool check_format(struct call *call, struct bytes format)
{
    static const char hint[] =
        "use Java's pattern letters, as in 'yyyy-MM-dd HH:mm:ss.SSS'; put literal letters in doubled quotes, as in ''T''";
    struct planner *planner = call->binder->planner;
    struct place place = call->node->arguments.list[0]->place;
    uint8_t letter = time_format_unknown_letter(format);
    if (letter != 0 && !(planner->given && planner->given->is_lenient)) {
        plan_error(planner, place, hint, "the letter %c is not supported in a time format", letter);
        return false;
    }
    if (has_text(format, "yy-mm") || has_text(format, "mm-dd") || has_text(format, "dd/mm") ||
        has_text(format, "mm/dd") || has_text(format, "dd.mm") || has_text(format, "yymm")) {
        plan_warn(planner->plan, place, "write MM", "mm is the minute, not the month");
    } else if (has_text(format, "H:MM") || has_text(format, "h:MM")) {
        plan_warn(planner->plan, place, "write mm", "MM is the month, not the minute");
    } else if (has_text(format, "mm:SS")) {
        plan_warn(planner->plan, place, "write ss", "SS is the millisecond, not the second");
    } else if (has_text(format, "%")) {
        plan_warn(planner->plan, place, hint, "%% is a literal character in a time format");
    }
    return true;
}

bool call_check(struct call *call)
{
    struct bytes name = call->node->name;
    union cell format;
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
    bool has_format = has_text(name, "CHAR_TO_") || has_text(name, "_TO_CHAR");
    return !has_format || !constant_of(call->arguments[0], &format) ||
           check_format(call, format.text);
}
