#include "lib/usage/usage.h"

#include "base/array.h"
#include "base/hash.h"

#define BILLED_GB (1024.0 * 1024 * 1024) /* as on AWS's bills */

const struct usage_definition usage_definitions[USAGE_UNITS] = {
    [USAGE_SHARD_MS] = {"shard_hours", true, "shard_hour", USAGE_HOUR_MS},
    [USAGE_PUT_BYTES] = {"put_bytes", false, "gb_put", BILLED_GB},
    [USAGE_PUT_RECORDS] = {"put_records", false, "million_records_put", 1e6},
    [USAGE_READ_BYTES] = {"read_bytes", false, "gb_read", BILLED_GB},
    [USAGE_STORED_BYTE_HOURS] = {"stored_byte_hours", false, "gb_month_stored",
                                 USAGE_MONTH_HOURS *(BILLED_GB)},
    [USAGE_REQUESTS] = {"requests", false, "million_requests", 1e6},
    [USAGE_DELIVERED_BYTES] = {"delivered_bytes", false, "gb_delivered", BILLED_GB},
    [USAGE_CONVERTED_BYTES] = {"converted_bytes", false, "gb_converted", BILLED_GB},
    [USAGE_TASK_MS] = {"task_hours", true, "task_hour", USAGE_HOUR_MS},
    [USAGE_PAYLOAD_UNITS] = {"payload_units", false, "million_payload_units", 1e6},
    [USAGE_CONSUMER_SHARD_MS] = {"consumer_shard_hours", true, "consumer_shard_hour",
                                 USAGE_HOUR_MS},
    [USAGE_ON_DEMAND_MS] = {"on_demand_hours", true, "on_demand_hour", USAGE_HOUR_MS},
    [USAGE_NOTIFICATIONS] = {"notifications", false, "million_notifications", 1e6},
    [USAGE_HTTP_NOTIFICATIONS] = {"http_notifications", false, "million_http_notifications", 1e6},
    [USAGE_NOTIFIED_BYTES] = {"notified_bytes", false, "gb_notified", BILLED_GB},
};

const char *usage_kind_name(Weir__UsageRow__Kind kind)
{
    static const char *const names[USAGE_KINDS] = {"stream", "queue", "topic", "delivery", "sql"};
    return (size_t)kind < USAGE_KINDS ? names[kind] : "unknown";
}

struct sheet_entry {
    struct idmap_node node;
    Weir__UsageRow row;
    uint64_t amounts[USAGE_UNITS];
    char texts[]; /* the name, then the team */
};

static Weir__UsageRow *row_in_sheet(struct usage_sheet *sheet, const Weir__UsageRow *like)
{
    const struct bytes name = bytes_of_string(like->name), team = bytes_of_string(like->team);
    uint64_t key = hash_word(hash_begin(), (uint64_t)like->kind << 32 | like->hour);
    key = hash_end(hash_bytes(hash_bytes(key, name), team));
    IDMAP_FOR_KEY (node, &sheet->index, key) {
        Weir__UsageRow *row = &((struct sheet_entry *)node)->row;
        if (row->kind == like->kind && row->hour == like->hour &&
            strcmp(row->name, like->name) == 0 && strcmp(row->team, like->team) == 0) {
            return row;
        }
    }
    if (!array_room(&sheet->rows, sizeof(Weir__UsageRow *), sheet->count, &sheet->capacity)) {
        return NULL;
    }
    struct sheet_entry *entry = calloc(1, sizeof(*entry) + name.size + team.size + 2);
    if (entry == NULL) {
        return NULL;
    }
    weir__usage_row__init(&entry->row);
    entry->row.kind = like->kind;
    entry->row.hour = like->hour;
    entry->row.name = memcpy(entry->texts, like->name, name.size);
    entry->row.team = memcpy(entry->texts + name.size + 1, like->team, team.size);
    entry->row.amounts = entry->amounts;
    entry->row.n_amounts = USAGE_UNITS;
    entry->node.key = key;
    idmap_insert(&sheet->index, &entry->node);
    sheet->rows[sheet->count++] = &entry->row;
    return &entry->row;
}

Weir__UsageRow *usage_sheet_add(struct usage_sheet *sheet, const Weir__UsageRow *row)
{
    Weir__UsageRow *sum = row_in_sheet(sheet, row);
    for (enum usage_unit unit = 0; sum != NULL && unit < USAGE_UNITS; unit++) {
        sum->amounts[unit] += usage_amount(row, unit);
    }
    return sum;
}

void usage_sheet_release(struct usage_sheet *sheet)
{
    idmap_free_nodes(&sheet->index);
    free((void *)sheet->rows);
    *sheet = (struct usage_sheet){0};
}
