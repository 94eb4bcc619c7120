/* weirctl iam denied, suggest, and weirctl audit: what the audit logs of all processes say. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/cli/iam/audit_events.h"
#include "apps/cli/iam/iam.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"
#include "lib/iam/rights/rights.h"

enum { SHOWN = 20, DAYS = 30, ABOUT_BYTES = 160 };

static int compare(struct bytes a, struct bytes b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    int order = size == 0 ? 0 : memcmp(a.data, b.data, size);
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

/* Equal ones beside one another, the newest first. */
static int by_what(const void *left, const void *right)
{
    const struct event *a = left, *b = right;
    int order = compare(a->arn, b->arn);
    order = order != 0 ? order : compare(a->resource, b->resource);
    order = order != 0 ? order : compare(a->action, b->action);
    return order != 0 ? order : compare(b->time, a->time);
}

static int by_time(const void *left, const void *right)
{
    return compare(((const struct event *)right)->time, ((const struct event *)left)->time);
}

static void sort(struct events *events, int (*order)(const void *, const void *))
{
    if (events->count > 1) {
        qsort(events->event, events->count, sizeof(*events->event), order);
    }
}

static bool is_same(const struct event *a, const struct event *b)
{
    return bytes_equal(a->arn, b->arn) && bytes_equal(a->resource, b->resource) &&
           bytes_equal(a->action, b->action);
}

/* One for each that were equal, with their number. */
static void merge(struct events *events)
{
    size_t count = 0;
    sort(events, by_what);
    for (size_t i = 0; i < events->count; i++) {
        if (count > 0 && is_same(&events->event[count - 1], &events->event[i])) {
            events->event[count - 1].count += events->event[i].count;
        } else {
            events->event[count++] = events->event[i];
        }
    }
    events->count = count;
}

#define CERTIFICATE_PREFIX "certificate/"
#define TEXT(bytes)        (int)(bytes).size, (const char *)(bytes).data

/* "user/ann" of an ARN: what follows its account. */
static struct bytes last_part(struct bytes arn)
{
    for (size_t at = 0, colons = 0; at < arn.size; at++) {
        colons += arn.data[at] == ':';
        if (colons == 5) {
            return bytes_of(arn.data + at + 1, arn.size - at - 1);
        }
    }
    return arn;
}

/* ---- denied ---- */

static void print_text(const char *before, struct bytes text)
{
    (void)printf("%s%.*s", before, (int)text.size, text.size > 0 ? (const char *)text.data : "");
}

static void print_allowing(const struct event *event)
{
    bool is_of_door = bytes_equal(event->why, bytes_of_string("no endpoint"));
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "Effect", "Allow");
    if (is_of_door) {
        json_string(&json, "Principal", "*");
    }
    json_text(&json, "Action", event->action);
    json_text(&json, "Resource", event->resource);
    json_object_end(&json);
    print_text("    allowed by ", buf_bytes(&json.out));
    (void)puts(is_of_door ? " in the policy of the endpoint" : "");
    json_release(&json);
}

static void print_denied(const struct event *event)
{
    static const char missing[] = "no ";
    bool is_missing = event->why.size > 3 && memcmp(event->why.data, missing, 3) == 0;
    print_text("", event->time);
    print_text("  ", event->arn);
    print_text("  ", event->action);
    print_text("  on ", event->resource);
    (void)printf("  (%s", iam_why_words(event->why));
    (void)printf(event->count > 1 ? ", %llu times)\n" : ")\n", (unsigned long long)event->count);
    if (event->statement.size > 0) {
        print_text("    denied by  ", event->statement);
        (void)puts("");
    } else if (is_missing) {
        print_allowing(event);
    }
}

/* What the ARNs of that user, group of certificates, role or "role/NAME/SESSION" have in them. An
 * administrator's ARN is the root's, so "certificate/NAME" is looked for in its own member. */
static void write_about(const char *name, char out[ABOUT_BYTES])
{
    struct who who = iam_who(name);
    if (strncmp(name, CERTIFICATE_PREFIX, strlen(CERTIFICATE_PREFIX)) == 0) {
        (void)snprintf(out, ABOUT_BYTES, "\"certificate\":\"%.129s\"", strchr(name, '/') + 1);
    } else if (who.kind[0] == 'G') {
        (void)snprintf(out, ABOUT_BYTES, ":certificate/");
    } else if (who.kind[0] == 'R') {
        (void)snprintf(out, ABOUT_BYTES, ":assumed-role/%.129s%s", who.name,
                       strchr(who.name, '/') == NULL ? "/" : "\"");
    } else {
        (void)snprintf(out, ABOUT_BYTES, ":user/%.129s\"", who.name);
    }
}

/* An empty answer about "loader" must not pass for one about the role of that name. */
static void explain_bare_name(const struct program *program, const char *name,
                              const struct events *events, int code)
{
    if (code == EXIT_CODE_OK && events->count == 0 && name != NULL && strchr(name, '/') == NULL &&
        iam_who(name).kind[0] == 'U') {
        (void)fflush(stdout);
        (void)fprintf(
            stderr,
            "%s: %s was taken for a user. Others are role/NAME, role/NAME/SESSION and certificate/NAME\n",
            program->name, name);
    }
}

int run_iam_denied(struct program *program, const char *const *words)
{
    struct processes processes = {0};
    struct events events = {0};
    struct arena arena = {0};
    char about[ABOUT_BYTES] = "";
    (void)words;
    if (program->key_name != NULL) {
        write_about(program->key_name, about);
    }
    Weir__AuditQuery query = WEIR__AUDIT_QUERY__INIT;
    query.about = query.caller = about;
    query.refusals = true;
    int code = audit_events_read(program, &query, 0, &processes, &arena, &events);
    merge(&events);
    sort(&events, by_time);
    if (code == EXIT_CODE_OK && program->json) {
        (void)printf("{\"denied\": [");
        for (size_t i = 0; i < events.count; i++) {
            print_text(i > 0 ? ", " : "", events.event[i].line); /* it stays the same JSON */
        }
        (void)printf("]}\n");
    } else if (code == EXIT_CODE_OK) {
        for (size_t i = 0; i < events.count && i < SHOWN; i++) {
            print_denied(&events.event[i]);
        }
        if (events.count == 0 && events.unread == 0) {
            (void)printf("nothing was denied\n");
        }
    }
    explain_bare_name(program, program->key_name, &events, code);
    code = audit_events_finish(program, &events, false, code);
    free(events.event);
    arena_release(&arena);
    processes_release(&processes);
    return code;
}

/* ---- audit ---- */

static void add_audit_row(struct table *table, const struct event *event)
{
    table_add(table, TABLE_PLAIN, "%.*s", TEXT(event->time));
    if (event->key.size == 0 && event->subject.size > 0) { /* its ARN is only the provider's */
        table_add(table, TABLE_PLAIN, "subject/%.*s", TEXT(event->subject));
    } else {
        table_add(table, TABLE_PLAIN, "%.*s",
                  TEXT(event->arn.size > 0 ? last_part(event->arn) : bytes_of_string("-")));
    }
    if (event->certificate.size > 0) {
        table_add(table, TABLE_PLAIN, CERTIFICATE_PREFIX "%.*s", TEXT(event->certificate));
    } else {
        table_add(table, TABLE_PLAIN, "%.*s",
                  TEXT(event->key.size > 0 ? event->key : bytes_of_string("-")));
    }
    table_add(table, TABLE_PLAIN, "%.*s", TEXT(event->source));
    table_add(table, TABLE_PLAIN, "%.*s", TEXT(event->action));
    table_add(table, TABLE_PLAIN, "%.*s", TEXT(last_part(event->changed)));
    if (event->error.size == 0) {
        table_add(table, TABLE_GOOD, "allowed (%.*s)", TEXT(event->why));
    } else if (event->arn.size > 0) {
        table_add(table, TABLE_BAD, "denied (%s)", iam_why_words(event->why));
    } else {
        table_add(table, TABLE_BAD, "refused (%.*s)", TEXT(event->error));
    }
}

static int print_audit(struct program *program, const struct events *events)
{
    static const char *const headings[] = {"TIME",   "WHO", "KEY",     "FROM",
                                           "ACTION", "ON",  "DECISION"};
    if (program->json) {
        for (size_t i = 0; i < events->count; i++) {
            print_text("", events->event[i].line); /* it stays the same JSON */
            (void)puts("");
        }
        return EXIT_CODE_OK;
    }
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(*headings));
    for (size_t i = 0; i < events->count; i++) {
        add_audit_row(&table, &events->event[i]);
    }
    return program_print_table(program, &table);
}

/* Keeps the newest events. What only older ones lack does not matter then. True: there are more. */
static bool keep_newest(struct events *events, size_t most)
{
    sort(events, by_time);
    if (events->count <= most) {
        return false;
    }
    events->count = most;
    struct bytes oldest = events->event[most - 1].time;
    struct lack *const lacks[] = {&events->deleted, &events->cut, &events->gap, &events->lost,
                                  &events->replaced};
    for (size_t i = 0; i < sizeof(lacks) / sizeof(*lacks); i++) {
        if (compare(bytes_of_string(lacks[i]->time), oldest) <= 0) {
            lacks[i]->time[0] = '\0';
        }
    }
    return true;
}

/* For a field of the query. */
static char *option_text(const struct values *values, const char *option)
{
    const char *text = values_text(values, option);
    return (char *)(uintptr_t)(text == NULL ? "" : text);
}

/* Whether an empty answer could be read as "this caller did nothing". */
static bool asks_for_uses(const Weir__AuditQuery *query)
{
    return !query->errors && !query->changes &&
           (query->caller[0] != '\0' || query->access_key[0] != '\0' || query->source[0] != '\0');
}

static void write_time(uint64_t ms, char out[DATE_ISO_BYTES])
{
    out[0] = '\0';
    if (ms != 0) {
        date_write(out, DATE_ISO_BYTES, DATE_ISO, ms);
    }
}

int run_audit(struct program *program, const char *const *words)
{
    struct processes processes = {0};
    struct events events = {0};
    struct arena arena = {0};
    struct values values = {.program = program};
    char about[ABOUT_BYTES] = "", stream[160], from[DATE_ISO_BYTES], until[DATE_ISO_BYTES];
    uint64_t from_ms = values_time(&values, "--from", 0);
    uint64_t until_ms = values_time(&values, "--until", 0);
    uint64_t most = values_number(&values, "--count", 1, 1000000, 100);
    (void)words;
    values_require(&values, until_ms == 0 || until_ms > from_ms, "--until is not after --from");
    values_exclusive(&values, "--stream", "--resource");
    values_exclusive(&values, "--refused", "--changes");
    if (values_finish(&values) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    if (program->key_name != NULL) {
        write_about(program->key_name, about);
    }
    write_time(from_ms, from);
    write_time(until_ms, until);
    (void)snprintf(stream, sizeof(stream), "stream/%s", option_text(&values, "--stream"));
    Weir__AuditQuery query = WEIR__AUDIT_QUERY__INIT;
    query.from = from;
    query.until = until;
    query.caller = about;
    query.access_key = option_text(&values, "--key");
    query.source = option_text(&values, "--address");
    query.action = option_text(&values, "--action");
    query.resource = program->stream != NULL ? stream : option_text(&values, "--resource");
    query.team = option_text(&values, "--team");
    query.about = about[0] != '\0' ? about : query.resource;
    query.errors = values_text(&values, "--refused") != NULL;
    query.changes = values_text(&values, "--changes") != NULL;
    query.most = (uint32_t)most + 1;
    int code = audit_events_read(program, &query, from_ms, &processes, &arena, &events);
    if (code == EXIT_CODE_OK) {
        code = audit_events_note_losses(program, processes.cluster, from_ms, &events);
    }
    bool has_more = keep_newest(&events, most);
    code = code == EXIT_CODE_OK ? print_audit(program, &events) : code;
    explain_bare_name(program, program->key_name, &events, code);
    if (code == EXIT_CODE_OK && has_more) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "weirctl: there are older events: raise --count, or give --until\n");
    }
    if (code == EXIT_CODE_OK && from_ms % ((uint64_t)DAY_S * 1000) != 0 && asks_for_uses(&query)) {
        (void)fflush(stdout);
        (void)fprintf(stderr,
                      "weirctl: repeated uses have one record a day: --from %.10s includes it\n",
                      from);
    }
    code = audit_events_finish(program, &events, from_ms != 0 || until_ms != 0, code);
    free(events.event);
    arena_release(&arena);
    processes_release(&processes);
    return code;
}

/* ---- suggest ---- */

/* Whether the resources of both have the same actions; each begins where its resource does. */
static bool have_same_actions(const struct events *events, size_t a, size_t b)
{
    const struct event *one = &events->event[a], *other = &events->event[b];
    const struct event *end = events->event + events->count;
    struct bytes first = one->resource, second = other->resource;
    while (one < end && other < end && bytes_equal(one->resource, first) &&
           bytes_equal(other->resource, second)) {
        if (!bytes_equal(one->action, other->action)) {
            return false;
        }
        one++;
        other++;
    }
    bool is_one_over = one == end || !bytes_equal(one->resource, first);
    bool is_other_over = other == end || !bytes_equal(other->resource, second);
    return is_one_over && is_other_over;
}

static bool is_first_of_resource(const struct events *events, size_t at)
{
    return at == 0 || !bytes_equal(events->event[at - 1].resource, events->event[at].resource);
}

/* A consumer's ARN ends in the time of its registration, which changes when it registers again. */
static struct bytes with_any_creation_time(struct arena *arena, struct bytes resource)
{
    static const char part[] = "/consumer/";
    if (resource.size == 0 || memmem(resource.data, resource.size, part, strlen(part)) == NULL) {
        return resource;
    }
    const uint8_t *colon = memrchr(resource.data, ':', resource.size);
    if (colon == NULL || memchr(colon, '/', resource.size - (size_t)(colon - resource.data))) {
        return resource;
    }
    struct bytes pattern =
        arena_format(arena, "%.*s:*", (int)(colon - resource.data), (const char *)resource.data);
    return pattern.data == NULL ? resource : pattern;
}

/* What is denied does not count. */
static void keep_used(struct events *events, struct arena *arena)
{
    size_t count = 0;
    for (size_t i = 0; i < events->count; i++) {
        struct event *event = &events->event[i];
        bool is_permission = !bytes_equal(event->action, bytes_of_string("weir:AdoptApplication"));
        if (event->error.size == 0 && is_permission) {
            event->arn = (struct bytes){0}; /* sessions of a role are one */
            event->resource = with_any_creation_time(arena, event->resource);
            events->event[count++] = *event;
        }
    }
    events->count = count;
}

static void write_statement(const struct events *events, size_t at, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "Effect", "Allow");
    json_array_begin(json, "Action");
    for (size_t i = at; i < events->count && (i == at || !is_first_of_resource(events, i)); i++) {
        json_text(json, NULL, events->event[i].action);
    }
    json_array_end(json);
    json_array_begin(json, "Resource");
    for (size_t i = at; i < events->count; i++) {
        if (is_first_of_resource(events, i) && have_same_actions(events, at, i)) {
            json_text(json, NULL, events->event[i].resource);
        }
    }
    json_array_end(json);
    json_object_end(json);
}

static bool was_written(const struct events *events, size_t at)
{
    for (size_t i = 0; i < at; i++) {
        if (is_first_of_resource(events, i) && have_same_actions(events, i, at)) {
            return true;
        }
    }
    return false;
}

int run_iam_suggest(struct program *program, const char *const *words)
{
    struct processes processes = {0};
    struct events events = {0};
    struct arena arena = {0};
    struct json json = {0};
    char about[ABOUT_BYTES], since[DATE_ISO_BYTES];
    write_about(words[0], about);
    uint64_t from_ms = clock_unix_ms() - (uint64_t)DAYS * DAY_S * 1000;
    write_time(from_ms, since);
    Weir__AuditQuery query = WEIR__AUDIT_QUERY__INIT;
    query.about = query.caller = about;
    query.from = since;
    int code = audit_events_read(program, &query, from_ms, &processes, &arena, &events);
    explain_bare_name(program, words[0], &events, code);
    keep_used(&events, &arena);
    merge(&events);
    if (code == EXIT_CODE_OK && events.count == 0 && events.unread == 0) {
        code = program_fail(program, WEIR_NOT_FOUND, "%s has done nothing in the last %d days",
                            words[0], DAYS);
    } else if (code == EXIT_CODE_OK && events.count > 0) {
        json_object_begin(&json, NULL);
        json_string(&json, "Version", "2012-10-17");
        json_array_begin(&json, "Statement");
        for (size_t i = 0; i < events.count; i++) {
            if (is_first_of_resource(&events, i) && !was_written(&events, i)) {
                write_statement(&events, i, &json);
            }
        }
        json_array_end(&json);
        json_object_end(&json);
        code = json.failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory") : code;
        if (code == EXIT_CODE_OK) {
            print_text("", buf_bytes(&json.out));
            (void)puts("");
        }
    }
    code = audit_events_finish(program, &events, false, code);
    json_release(&json);
    free(events.event);
    arena_release(&arena);
    processes_release(&processes);
    return code;
}
