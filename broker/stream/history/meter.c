#include "broker/stream/history/meter.h"

#include <stdlib.h>

#include "base/list.h"
#include "base/minmax.h"

/* Leads from a resource to its row, without a look at names or teams. */
struct meter_slot {
    struct idmap_node node; /* by the resource's id */
    Weir__UsageRow__Kind kind;
    Weir__UsageRow *row; /* NULL: nobody is charged */
};

/* One report for each USAGE_REPORT_ROWS_MAX rows. */
struct sealed_sheet {
    struct list link;
    uint64_t first, last; /* sequences */
    struct usage_sheet sheet;
};

struct meter {
    struct meter_options options;
    struct idmap slots;
    struct usage_sheet open;
    struct list sealed; /* oldest first */
    uint64_t stored, received, newest;
};

struct meter *meter_new(const struct meter_options *options)
{
    struct meter *meter = calloc(1, sizeof(*meter));
    if (meter != NULL) {
        meter->options = *options;
        list_init(&meter->sealed);
    }
    return meter;
}

static void free_sealed_up_to(struct meter *meter, uint64_t sequence)
{
    LIST_FOR_EACH_SAFE (node, &meter->sealed) {
        struct sealed_sheet *sealed = CONTAINER_OF(node, struct sealed_sheet, link);
        if (sealed->last <= sequence) {
            list_remove(node);
            usage_sheet_release(&sealed->sheet);
            free(sealed);
        }
    }
}

void meter_free(struct meter *meter)
{
    if (meter != NULL) {
        free_sealed_up_to(meter, UINT64_MAX);
        idmap_free_nodes(&meter->slots);
        usage_sheet_release(&meter->open);
        free(meter);
    }
}

/* ---- counting ---- */

static Weir__UsageRow *open_row(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id)
{
    struct meter_slot *slot = calloc(1, sizeof(*slot));
    Weir__UsageRow owner;
    if (slot == NULL) {
        return NULL;
    }
    slot->node.key = id;
    slot->kind = kind;
    if (meter->options.find_owner(meter->options.context, kind, id, &owner)) {
        slot->row = usage_sheet_add(&meter->open, &owner);
    }
    idmap_insert(&meter->slots, &slot->node);
    return slot->row;
}

static Weir__UsageRow *metered_row(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id)
{
    if (meter == NULL) {
        return NULL;
    }
    IDMAP_FOR_KEY (node, &meter->slots, id) {
        const struct meter_slot *slot = (struct meter_slot *)node;
        if (slot->kind == kind) {
            return slot->row;
        }
    }
    return open_row(meter, kind, id);
}

void meter_put(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id, uint64_t bytes,
               uint64_t records)
{
    Weir__UsageRow *row = records == 0 ? NULL : metered_row(meter, kind, id);
    if (row != NULL) {
        uint64_t keys = row->kind == USAGE_KIND(DELIVERY) ? records * METER_FIREHOSE_KEY_BYTES : 0;
        row->amounts[USAGE_PUT_BYTES] += bytes > keys ? bytes - keys : 0;
        row->amounts[USAGE_PUT_RECORDS] += records;
    }
}

void meter_payload_units(struct meter *meter, uint32_t stream, uint64_t units)
{
    Weir__UsageRow *row = units == 0 ? NULL : metered_row(meter, USAGE_KIND(STREAM), stream);
    if (row != NULL) {
        row->amounts[USAGE_PAYLOAD_UNITS] += units;
    }
}

void meter_read(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id, uint64_t bytes)
{
    Weir__UsageRow *row = bytes == 0 ? NULL : metered_row(meter, kind, id);
    if (row != NULL && row->kind == kind) { /* a delivery does not pay for reading its own stream */
        row->amounts[USAGE_READ_BYTES] += bytes;
    }
}

void meter_requests(struct meter *meter, Weir__UsageRow__Kind kind, uint64_t id, uint64_t count)
{
    Weir__UsageRow *row = metered_row(meter, kind, id);
    if (row != NULL) {
        row->amounts[USAGE_REQUESTS] += count;
    }
}

/* ---- reporting ---- */

size_t meter_seal(struct meter *meter)
{
    size_t rows = meter->open.count;
    if (meter->newest - meter->stored >= METER_REPORTS_MAX) {
        return 0;
    }
    if (rows > 0) {
        struct sealed_sheet *sealed = malloc(sizeof(*sealed));
        if (sealed == NULL) {
            return 0;
        }
        *sealed = (struct sealed_sheet){.first = meter->newest + 1, .sheet = meter->open};
        meter->newest = sealed->last = sealed->first + (rows - 1) / USAGE_REPORT_ROWS_MAX;
        list_push(&meter->sealed, &sealed->link);
        meter->open = (struct usage_sheet){0};
    }
    idmap_free_nodes(&meter->slots);
    return rows;
}

bool meter_next(struct meter *meter, Weir__UsageReport *out)
{
    weir__usage_report__init(out);
    out->sender = meter->options.sender;
    out->oldest = meter->stored + 1;
    uint64_t wanted = meter->received + 1;
    LIST_FOR_EACH (node, &meter->sealed) {
        const struct sealed_sheet *sealed = CONTAINER_OF(node, struct sealed_sheet, link);
        if (sealed->first <= wanted && wanted <= sealed->last) {
            size_t skipped = (wanted - sealed->first) * USAGE_REPORT_ROWS_MAX;
            out->sequence = wanted;
            out->rows = sealed->sheet.rows + skipped;
            out->n_rows = min_u64(sealed->sheet.count - skipped, USAGE_REPORT_ROWS_MAX);
        }
    }
    return meter->stored < meter->newest;
}

void meter_take_receipt(struct meter *meter, const Weir__UsageReceipt *receipt)
{
    meter->stored = max_u64(meter->stored, min_u64(receipt->stored, meter->newest));
    meter->received = max_u64(meter->stored, min_u64(receipt->received, meter->newest));
    free_sealed_up_to(meter, meter->stored);
}
