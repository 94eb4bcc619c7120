/* Deletes the items of tables whose time to live has passed.
 *
 * The active controller reads the tables a page at a time. Each delete carries the condition that
 * the attribute still has the value that was read, so an item that was renewed meanwhile stays. */
#include <stdio.h>

#include "base/cleanup.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "lib/dynamodb/ttl.h"
#include "lib/dynamodb/write.h"

enum {
    PASS_EVERY_MS = 5000, /* from the end of one pass over all tables to the next */
    PAGE_EVERY_MS = 50,
    PAGE_ITEMS = 250,
    PAGE_BYTES = 256 * 1024,
};

struct cursor {
    char table[DB_TABLE_NAME_BYTES]; /* "": before the first */
    struct buf from;                 /* the next key of that table; empty: the table is finished */
};

struct page {
    const struct db_table *table;
    uint64_t now_ms;
    struct arena arena;
    struct buf next; /* where the following page begins; empty: there is none */
    size_t items, bytes, count;
    Weir__TableWrite deletes[PAGE_ITEMS], *pointers[PAGE_ITEMS];
};

static ProtobufCBinaryData keep(struct arena *arena, const struct buf *bytes)
{
    struct bytes copy = arena_copy(arena, buf_bytes(bytes));
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)copy.data, .len = copy.size};
}

/* Without memory the item stays until the next pass. */
static void add_delete(struct page *page, const struct attribute *item, struct bytes attribute)
{
    AUTO(buf_release) struct buf key = {0};
    AUTO(buf_release) struct buf condition = {0};
    struct attribute key_only = {.kind = ATTRIBUTE_M};
    key_of_item(&page->arena, &page->table->key, item, &key_only);
    if (attribute_encode(&key_only, &key) != STATUS_OK ||
        ttl_condition(item, attribute, &condition) != STATUS_OK) {
        return;
    }
    Weir__TableWrite *write = &page->deletes[page->count];
    weir__table_write__init(write);
    write->table = page->table->info->name;
    write->kind = WRITE_DELETE;
    write->item = keep(&page->arena, &key);
    write->condition = keep(&page->arena, &condition);
    page->pointers[page->count++] = write;
}

static bool on_item(const struct db_row_of_item *row, void *context)
{
    struct page *page = context;
    if (page->items == PAGE_ITEMS || page->bytes >= PAGE_BYTES) {
        status_ignore(buf_append(&page->next, row->place.data, row->place.size),
                      "the next pass reads the rest");
        return false;
    }
    page->items++;
    page->bytes += row->item.size;
    struct bytes attribute = bytes_of_string(page->table->info->ttl_attribute), stored = row->item;
    struct attribute item;
    if (attribute_decode(&stored, &page->arena, &item) == STATUS_OK &&
        ttl_has_expired(&item, attribute, page->now_ms)) {
        add_delete(page, &item, attribute);
    }
    return true;
}

static void propose(struct controller *c, struct page *page)
{
    Weir__TableRequest request = WEIR__TABLE_REQUEST__INIT, *requests[] = {&request};
    Weir__TableWrites all = WEIR__TABLE_WRITES__INIT;
    Weir__CmdTableWrites writes = WEIR__CMD_TABLE_WRITES__INIT;
    request.writes = page->pointers;
    request.n_writes = page->count;
    all.requests = requests;
    all.n_requests = 1;
    writes.writes = &all;
    command_of_ours(c, &COMMAND(TABLE_WRITES, table_writes, &writes), (uint32_t)page->count);
}

static void read_page(struct controller *c, struct cursor *cursor)
{
    AUTO(buf_release) struct buf end = {0};
    struct page page = {.table = db_table_find(c->db, cursor->table),
                        .now_ms = controller_clock_ms(c)};
    if (page.table != NULL && page.table->info->ttl_attribute[0] != '\0' &&
        expiry_clock_is_confirmed(c, page.now_ms) && key_of_slot(KEY_SLOTS, &end) == STATUS_OK) {
        const struct db_range range = {.from = buf_bytes(&cursor->from), .to = buf_bytes(&end)};
        db_items_each(c->db, page.table, &range, on_item, &page);
    }
    if (page.count > 0 && !page.arena.failed) {
        propose(c, &page);
    }
    arena_release(&page.arena);
    buf_release(&cursor->from);
    cursor->from = page.next;
}

static bool on_table(const char *name, void *context)
{
    struct cursor *cursor = context;
    (void)snprintf(cursor->table, sizeof(cursor->table), "%s", name);
    return false;
}

/* Moves to the beginning of the next table that has a time to live. False: there is none. */
static bool next_table(struct controller *c, struct cursor *cursor)
{
    for (;;) {
        char after[DB_TABLE_NAME_BYTES];
        memcpy(after, cursor->table, sizeof(after));
        cursor->table[0] = '\0';
        db_table_each(c->db, after, on_table, cursor);
        if (cursor->table[0] == '\0') {
            return false;
        }
        const struct db_table *table = db_table_find(c->db, cursor->table);
        if (table != NULL && table->info->ttl_attribute[0] != '\0') {
            return key_of_slot(0, &cursor->from) == STATUS_OK;
        }
    }
}

static uint64_t tick(struct controller *c)
{
    struct cursor *cursor = duty_state(c, DUTY_TTL);
    if (cursor->from.size == 0 && !next_table(c, cursor)) {
        return controller_now(c) + PASS_EVERY_MS;
    }
    read_page(c, cursor);
    return controller_now(c) + PAGE_EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    return controller_now(c) + PASS_EVERY_MS;
}

static void release(struct controller *c)
{
    struct cursor *cursor = duty_state(c, DUTY_TTL);
    buf_release(&cursor->from);
}

const struct duty ttl_duty = {.state_bytes = sizeof(struct cursor),
                              .release = release,
                              .begin = begin,
                              .tick = tick};
