#include "lib/delivery/spec/report.h"

#include <stddef.h>

#include "base/cleanup.h"
#include "lib/delivery/spec/fields.h"

#define NUMBER(name)                                                \
    {                                                               \
#        name, FIELD_NUMBER, offsetof(struct report, name), 0, NULL \
    }

static const struct field fields[] = {
    NUMBER(shards),
    NUMBER(records),
    NUMBER(bytes),
    NUMBER(objects),
    NUMBER(object_bytes),
    NUMBER(behind_records),
    NUMBER(behind_bytes),
    NUMBER(behind_ms),
    {"trouble", FIELD_TEXT, offsetof(struct report, trouble), REPORT_TROUBLE_BYTES, NULL},
    {"worker", FIELD_TEXT, offsetof(struct report, worker), REPORT_WORKER_BYTES, NULL},
};
enum { FIELD_COUNT = sizeof(fields) / sizeof(fields[0]) };

static const struct field later_fields[] = {
    NUMBER(gaps),        NUMBER(gap_ms),    NUMBER(rounded),
    NUMBER(last_result), NUMBER(skipped),   NUMBER(skipped_ms),
    NUMBER(snapshots),   NUMBER(manifests), NUMBER(behind_is_estimate)};
enum { LATER_FIELDS = sizeof(later_fields) / sizeof(later_fields[0]) };

static const struct field order_fields[] = {
    {"worker", FIELD_TEXT, offsetof(struct redrive_order, worker), REPORT_WORKER_BYTES, NULL},
    {"since_ms", FIELD_NUMBER, offsetof(struct redrive_order, since_ms), 0, NULL},
};
enum { ORDER_FIELDS = sizeof(order_fields) / sizeof(order_fields[0]) };

static const struct field redrive_fields[] = {
    {"objects", FIELD_NUMBER, offsetof(struct redrive_report, objects), 0, NULL},
    {"records", FIELD_NUMBER, offsetof(struct redrive_report, records), 0, NULL},
    {"done", FIELD_FLAG, offsetof(struct redrive_report, done), 0, NULL},
    {"trouble", FIELD_TEXT, offsetof(struct redrive_report, trouble), REPORT_TROUBLE_BYTES, NULL},
};
enum { REDRIVE_FIELDS = sizeof(redrive_fields) / sizeof(redrive_fields[0]) };

static const struct field later_redrive_fields[] = {
    {"failed", FIELD_NUMBER, offsetof(struct redrive_report, failed), 0, NULL},
    {"possibly_repeated", FIELD_NUMBER, offsetof(struct redrive_report, possibly_repeated), 0,
     NULL},
    {"repeat_cause", FIELD_TEXT, offsetof(struct redrive_report, repeat_cause),
     REPORT_TROUBLE_BYTES, NULL},
};
enum { LATER_REDRIVE_FIELDS = sizeof(later_redrive_fields) / sizeof(later_redrive_fields[0]) };

static const struct field release_fields[] = {
    {"delivery", FIELD_NUMBER, offsetof(struct release_order, delivery), 0, NULL},
    {"version", FIELD_NUMBER, offsetof(struct release_order, version), 0, NULL},
};
enum { RELEASE_FIELDS = sizeof(release_fields) / sizeof(release_fields[0]) };

static const struct field later_release_fields[] = {
    {"record", FIELD_TEXT, offsetof(struct release_order, record), REPORT_RECORD_BYTES, NULL},
};

static void write_all(const struct field *of, size_t count, const void *from, struct json *json)
{
    json_object_begin(json, NULL);
    for (size_t i = 0; i < count; i++) {
        if (of[i].type == FIELD_NUMBER) { /* zeros, too: scripts compute with them */
            json_number(json, of[i].name,
                        *(const uint64_t *)(const void *)((const char *)from + of[i].offset));
        } else {
            fields_write(&of[i], 1, from, json);
        }
    }
    json_object_end(json);
}

static enum status read_all(const struct field *of, size_t count, struct bytes body, void *out)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = body.data,
                               .end = body.data + body.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    return fields_read(&json, of, count, out, NULL, NULL);
}

/* Releases up to 557dabd reject unknown members, and read nothing behind the first object. So newer
 * members are in a second object. */
static void write_later(const struct field *of, size_t count, const void *from, struct json *json)
{
    AUTO(json_release) struct json later = {.compact = true};
    write_all(of, count, from, &later);
    json->failed = json->failed || later.failed ||
                   buf_append(&json->out, later.out.data, later.out.size) != STATUS_OK;
}

/* Those that it has, as far as they are known here. */
static void read_later(const struct field *of, size_t count, struct bytes body, void *out)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = body.data,
                               .end = body.data + body.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    if (json_skip(&json) == STATUS_OK) {
        status_ignore(fields_read(&json, of, count, out, NULL, NULL), "of another release");
    }
}

void report_write(const struct report *report, struct json *json)
{
    write_all(fields, FIELD_COUNT, report, json);
}

void report_write_whole(const struct report *report, struct json *json)
{
    report_write(report, json);
    write_later(later_fields, LATER_FIELDS, report, json);
}

enum status report_parse(struct bytes body, struct report *out)
{
    *out = (struct report){0};
    read_later(later_fields, LATER_FIELDS, body, out);
    return read_all(fields, FIELD_COUNT, body, out);
}

void redrive_order_write(const struct redrive_order *order, struct json *json)
{
    write_all(order_fields, ORDER_FIELDS, order, json);
}

enum status redrive_order_parse(struct bytes body, struct redrive_order *out)
{
    *out = (struct redrive_order){0};
    return read_all(order_fields, ORDER_FIELDS, body, out);
}

void redrive_report_write(const struct redrive_report *report, struct json *json)
{
    write_all(redrive_fields, REDRIVE_FIELDS, report, json);
    write_later(later_redrive_fields, LATER_REDRIVE_FIELDS, report, json);
}

enum status redrive_report_parse(struct bytes body, struct redrive_report *out)
{
    *out = (struct redrive_report){0};
    read_later(later_redrive_fields, LATER_REDRIVE_FIELDS, body, out);
    return read_all(redrive_fields, REDRIVE_FIELDS, body, out);
}

void release_order_write(const struct release_order *order, struct json *json)
{
    write_all(release_fields, RELEASE_FIELDS, order, json);
    write_later(later_release_fields, 1, order, json);
}

enum status release_order_parse(struct bytes body, struct release_order *out)
{
    *out = (struct release_order){0};
    read_later(later_release_fields, 1, body, out);
    return read_all(release_fields, RELEASE_FIELDS, body, out);
}
