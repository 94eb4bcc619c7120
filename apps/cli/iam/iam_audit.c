/* weirctl iam denied, suggest, and weirctl audit: what the audit logs of all processes say. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/cluster/processes.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/cli/iam/iam.h"
#include "base/clock.h"
#include "base/date.h"
#include "lib/iam/rights/rights.h"

enum { ANSWER_MS = 10000, SHOWN = 20, DAYS = 30 };

/* A line of a log. */
struct event {
    struct bytes time, arn, action, resource, why, statement, line;
    uint64_t count;
};

struct events {
    struct event *event;
    size_t count, capacity;
    bool failed;
    size_t unread;           /* logs of processes that did not answer */
    enum weir_status reason; /* why the first of them did not */
};

static struct bytes text_of(const struct node *of, const char *name)
{
    const struct node *node = node_get(of, name);
    return node == NULL ? bytes_of_string("") : node->text;
}

static void add_event(struct events *events, const struct event *event)
{
    if (events->count == events->capacity) {
        size_t capacity = 2 * events->capacity + 64;
        struct event *grown = realloc(events->event, capacity * sizeof(*grown));
        if (grown == NULL) {
            events->failed = true;
            return;
        }
        events->event = grown;
        events->capacity = capacity;
    }
    events->event[events->count++] = *event;
}

/* The text stands behind the caller's ARN, too; with a quote at its end it is that ARN's end. */
static bool is_by(struct bytes arn, const char *about)
{
    char text[RIGHTS_ARN_BYTES + 2];
    (void)snprintf(text, sizeof(text), "%.*s\"", (int)arn.size, (const char *)arn.data);
    return strstr(text, about) != NULL;
}

static void read_line(struct arena *arena, struct events *events, const char *about,
                      struct bytes line)
{
    const struct node *root = NULL;
    struct error error;
    if (node_parse(arena, line, 16, &root, &error) != STATUS_OK) {
        return; /* cut off in the middle, when a disk was full */
    }
    const struct node *ours = node_get(root, "weir"), *resources = node_get(root, "resources");
    struct bytes unsaid = text_of(ours, "unsaid");
    const struct event event = {
        .time = text_of(root, "eventTime"),
        .arn = text_of(node_get(root, "userIdentity"), "arn"),
        .action = text_of(ours, "action"),
        .resource = text_of(resources == NULL ? NULL : resources->first, "ARN"),
        .why = text_of(ours, "why"),
        .statement = text_of(ours, "statement"),
        .line = line,
        .count = 1 + (unsaid.size == 0 ? 0 : strtoull((const char *)unsaid.data, NULL, 10))};
    if (is_by(event.arn, about)) {
        add_event(events, &event);
    }
}

/* The lines that have `about` in them. Those who do not answer are named; if none does, it fails. */
static int read_events(struct program *program, const char *about, bool refusals,
                       struct processes *processes, struct arena *arena, struct events *out)
{
    struct weir_error error;
    if (processes_ask(program, refusals ? WEIR_PROCESS_REFUSALS : WEIR_PROCESS_AUDIT, NULL, about,
                      program->timeout != NULL ? program->timeout_ms : ANSWER_MS, processes,
                      &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    for (size_t i = 0; i < processes->count; i++) {
        const struct weir_process_answer *answer = &processes->answers[i];
        const char *text = answer->text;
        if (answer->error.status != WEIR_OK) {
            (void)fprintf(stderr, "weirctl: %s\n", answer->error.text);
            out->reason = out->unread++ == 0 ? answer->error.status : out->reason;
        }
        while (text != NULL && *text != '\0') {
            size_t size = strcspn(text, "\n");
            read_line(arena, out, about, bytes_of(text, size));
            text += size + (text[size] != '\0');
        }
    }
    if (out->unread > 0 && out->unread == processes->count) {
        return program_fail(program, out->reason, "no audit log could be read");
    }
    return out->failed || arena->failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                                        : EXIT_CODE_OK;
}

/* The exit code, after what was read has been printed. */
static int finish(const struct program *program, const struct events *events, int code)
{
    return code != EXIT_CODE_OK || events->unread == 0
               ? code
               : program_fail(program, events->reason,
                              "this is incomplete: %zu of the audit logs could not be read",
                              events->unread);
}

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

#define TEXT(bytes) (int)(bytes).size, (const char *)(bytes).data

/* "user/ann" of an ARN: what follows its account. */
static struct bytes last_part(struct bytes arn)
{
    const uint8_t *colon = arn.size == 0 ? NULL : memrchr(arn.data, ':', arn.size);
    const uint8_t *end = arn.data + arn.size;
    return colon == NULL ? arn : bytes_of(colon + 1, (size_t)(end - colon - 1));
}

/* ---- denied ---- */

static void print_denied(const struct event *event)
{
    static const char missing[] = "no ";
    bool is_missing = event->why.size > 3 && memcmp(event->why.data, missing, 3) == 0;
    (void)printf("%.*s  %.*s  %.*s  on %.*s  (%s", TEXT(event->time), TEXT(event->arn),
                 TEXT(event->action), TEXT(event->resource), iam_why_words(event->why));
    (void)printf(event->count > 1 ? ", %llu times)\n" : ")\n", (unsigned long long)event->count);
    if (event->statement.size > 0) {
        (void)printf("    denied by  %.*s\n", TEXT(event->statement));
    } else if (is_missing) {
        bool is_of_door = bytes_equal(event->why, bytes_of_string("no endpoint"));
        (void)printf("    allowed by {\"Effect\": \"Allow\", %s\"Action\": \"%.*s\", \"Resource\": "
                     "\"%.*s\"}%s\n",
                     is_of_door ? "\"Principal\": \"*\", " : "", TEXT(event->action),
                     TEXT(event->resource), is_of_door ? " in the policy of the endpoint" : "");
    }
}

/* What the ARNs of that user, group of certificates or role have in them. */
static void write_about(const char *name, char out[80])
{
    struct who who = iam_who(name);
    bool is_role = who.kind[0] == 'R';
    (void)snprintf(out, 80, "%s%.60s%s",
                   is_role              ? ":assumed-role/"
                   : who.kind[0] == 'G' ? ":certificate/"
                                        : ":user/",
                   who.kind[0] == 'G' ? "" : who.name,
                   is_role              ? "/"
                   : who.kind[0] == 'G' ? ""
                                        : "\"");
}

int run_iam_denied(struct program *program, const char *const *words)
{
    struct processes processes = {0};
    struct events events = {0};
    struct arena arena = {0};
    char about[80] = "";
    (void)words;
    if (program->key_name != NULL) {
        write_about(program->key_name, about);
    }
    int code = read_events(program, about, true, &processes, &arena, &events);
    merge(&events);
    sort(&events, by_time);
    if (code == EXIT_CODE_OK && program->json) {
        (void)printf("{\"denied\": [");
        for (size_t i = 0; i < events.count; i++) {
            (void)printf("%s%.*s", i > 0 ? ", " : "", TEXT(events.event[i].line));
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
    code = finish(program, &events, code);
    free(events.event);
    arena_release(&arena);
    processes_release(&processes);
    return code;
}

/* ---- audit ---- */

static bool is_about_stream(const struct event *event, const char *stream)
{
    char end[160];
    int size = snprintf(end, sizeof(end), ":stream/%s", stream);
    const uint8_t *at = stream == NULL || size < 0 || event->resource.size == 0
                            ? NULL
                            : memmem(event->resource.data, event->resource.size, end, (size_t)size);
    const uint8_t *behind = at == NULL ? NULL : at + size;
    return behind != NULL &&
           (behind == event->resource.data + event->resource.size || *behind == '/');
}

static int print_audit(struct program *program, const struct events *events, uint64_t most)
{
    static const char *const headings[] = {"TIME", "WHO", "ACTION", "ON", "DECISION"};
    struct table table;
    uint64_t shown = 0;
    table_init(&table, headings, 5);
    for (size_t i = 0; i < events->count && shown < most; i++) {
        const struct event *event = &events->event[i];
        if (program->stream != NULL && !is_about_stream(event, program->stream)) {
            continue;
        }
        shown++;
        if (program->json) {
            (void)printf("%.*s\n", TEXT(event->line));
            continue;
        }
        bool is_denied = event->why.size > 0 && memchr(event->why.data, ' ', event->why.size);
        table_add(&table, TABLE_PLAIN, "%.*s", TEXT(event->time));
        table_add(&table, TABLE_PLAIN, "%.*s", TEXT(last_part(event->arn)));
        table_add(&table, TABLE_PLAIN, "%.*s", TEXT(event->action));
        table_add(&table, TABLE_PLAIN, "%.*s", TEXT(last_part(event->resource)));
        if (is_denied) {
            table_add(&table, TABLE_BAD, "denied (%s)", iam_why_words(event->why));
        } else {
            table_add(&table, TABLE_GOOD, "allowed (%.*s)", TEXT(event->why));
        }
    }
    if (program->json) {
        table_release(&table);
        return EXIT_CODE_OK;
    }
    return program_print_table(program, &table);
}

/* Keeps the events of a period, to the second. `until_ms` 0: it has no end. */
static void keep_period(struct events *events, uint64_t from_ms, uint64_t until_ms)
{
    char from[TEXT_TIME_BYTES], until[TEXT_TIME_BYTES];
    size_t count = 0;
    text_time(from_ms, from);
    text_time(until_ms, until);
    for (size_t i = 0; i < events->count; i++) {
        struct bytes time = events->event[i].time;
        if (compare(time, bytes_of(from, strcspn(from, "."))) >= 0 &&
            (until_ms == 0 || compare(time, bytes_of(until, strcspn(until, "."))) < 0)) {
            events->event[count++] = events->event[i];
        }
    }
    events->count = count;
}

int run_audit(struct program *program, const char *const *words)
{
    struct processes processes = {0};
    struct events events = {0};
    struct arena arena = {0};
    struct values values = {.program = program};
    char about[80] = "";
    uint64_t from_ms = values_time(&values, "--from", 0);
    uint64_t until_ms = values_time(&values, "--until", 0);
    uint64_t most = values_number(&values, "--count", 1, 1000000, 100);
    (void)words;
    values_require(&values, until_ms == 0 || until_ms > from_ms, "--until is not after --from");
    if (values_finish(&values) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    if (program->key_name != NULL) {
        write_about(program->key_name, about);
    }
    int code = read_events(program, about, false, &processes, &arena, &events);
    sort(&events, by_time);
    keep_period(&events, from_ms, until_ms);
    code = code == EXIT_CODE_OK ? print_audit(program, &events, most) : code;
    code = finish(program, &events, code);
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

/* What began before, or is denied, does not count. */
static void keep_used(struct events *events, struct arena *arena)
{
    char since[DATE_ISO_BYTES];
    size_t count = 0;
    date_write(since, sizeof(since), DATE_ISO, clock_unix_ms() - (uint64_t)DAYS * DAY_S * 1000);
    for (size_t i = 0; i < events->count; i++) {
        struct event *event = &events->event[i];
        bool is_denied = event->why.size > 0 && (memchr(event->why.data, ' ', event->why.size));
        if (!is_denied && compare(event->time, bytes_of_string(since)) >= 0) {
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
    char about[80];
    write_about(words[0], about);
    int code = read_events(program, about, false, &processes, &arena, &events);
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
            (void)printf("%.*s\n", (int)json.out.size, (const char *)json.out.data);
        }
    }
    code = finish(program, &events, code);
    json_release(&json);
    free(events.event);
    arena_release(&arena);
    processes_release(&processes);
    return code;
}
