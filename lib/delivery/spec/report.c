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

void report_write(const struct report *report, struct json *json)
{
    write_all(fields, FIELD_COUNT, report, json);
}

enum status report_parse(struct bytes body, struct report *out)
{
    *out = (struct report){0};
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
}

enum status redrive_report_parse(struct bytes body, struct redrive_report *out)
{
    *out = (struct redrive_report){0};
    return read_all(redrive_fields, REDRIVE_FIELDS, body, out);
}
