#include "apps/status/meter.h"

#include "base/array.h"

struct meter_broker {
    uint32_t id;
    uint64_t boot, steady_ms, stamp;
    struct weir_traffic_row *rows; /* NULL: there is no sample */
    size_t count;
};

static struct meter_broker *find_or_add(struct meter *meter, uint32_t id)
{
    for (size_t i = 0; i < meter->count; i++) {
        if (meter->brokers[i].id == id) {
            return &meter->brokers[i];
        }
    }
    if (!ARRAY_ROOM(meter->brokers, meter->count, meter->capacity)) {
        return NULL;
    }
    meter->brokers[meter->count] = (struct meter_broker){.id = id};
    return &meter->brokers[meter->count++];
}

/* A counter that went back has started again at zero. */
static uint64_t growth(uint64_t now, uint64_t before)
{
    return now >= before ? now - before : now;
}

static void compare(const struct meter_broker *last, const struct weir_broker_traffic *now,
                    meter_delta_fn *on_delta, void *context)
{
    static const struct weir_counters zero;
    bool same_boot = last->boot == now->boot;
    size_t at = 0, count = same_boot ? last->count : 0;
    for (size_t i = 0; i < now->count; i++) {
        uint32_t id = now->rows[i].id;
        while (at < count && last->rows[at].id < id) {
            at++;
        }
        const struct weir_counters *to = &now->rows[i].counters;
        const struct weir_counters *from =
            at < count && last->rows[at].id == id ? &last->rows[at].counters : &zero;
        const struct meter_delta delta = {
            .broker = now->broker,
            .id = id,
            .since = last->stamp,
            .elapsed_ms = same_boot ? now->steady_ms - last->steady_ms : 0,
            .counters = {.in_bytes = growth(to->in_bytes, from->in_bytes),
                         .in_records = growth(to->in_records, from->in_records),
                         .out_bytes = growth(to->out_bytes, from->out_bytes),
                         .out_records = growth(to->out_records, from->out_records),
                         .throttled_records =
                             growth(to->throttled_records, from->throttled_records),
                         .throttled_reads = growth(to->throttled_reads, from->throttled_reads),
                         .iterator_age_ms = to->iterator_age_ms}};
        if (memcmp(from, to, sizeof(*to)) != 0) {
            on_delta(&delta, context);
        }
    }
}

size_t meter_update(struct meter *meter, const struct weir_traffic *traffic, uint64_t stamp,
                    meter_delta_fn *on_delta, void *context)
{
    size_t compared = 0;
    for (size_t i = 0; i < traffic->count; i++) {
        const struct weir_broker_traffic *now = &traffic->brokers[i];
        struct meter_broker *last = now->answered ? find_or_add(meter, now->broker) : NULL;
        struct weir_traffic_row *rows = last == NULL ? NULL : calloc(now->count + 1, sizeof(*rows));
        if (rows == NULL) {
            continue;
        }
        if (last->rows != NULL) {
            compare(last, now, on_delta, context);
            compared++;
        }
        for (size_t k = 0; k < now->count; k++) {
            rows[k] = now->rows[k];
        }
        free(last->rows);
        *last =
            (struct meter_broker){now->broker, now->boot, now->steady_ms, stamp, rows, now->count};
    }
    return compared;
}

void meter_release(struct meter *meter)
{
    for (size_t i = 0; i < meter->count; i++) {
        free(meter->brokers[i].rows);
    }
    free(meter->brokers);
    *meter = (struct meter){0};
}
