/* Tables of items: writes and changes go into the log, reads wait until everything that was
 * acknowledged before them is in the rows. So every read is consistent. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/rpc/internal.h"
#include "lib/dynamodb/program.h"
#include "lib/dynamodb/write.h"

enum {
    PAGE_BYTES = 1024 * 1024, /* of a Query or a Scan, as at AWS */
    GETS_MAX = 100,
    NAMES_MAX = 100,
};

/* ---- changes ---- */

static void answer_writes(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__table_answers__descriptor);
}

static bool is_over(uint64_t now_s, uint64_t *second, uint64_t *count, uint64_t more, uint64_t most)
{
    *count = *second == now_s ? *count : 0;
    *second = now_s;
    if (*count + more > most) {
        return true;
    }
    *count += more;
    return false;
}

/* One application that writes too much must not hold up the leases of the others. */
static bool is_throttled(struct controller *c, const Weir__TableRequest *request)
{
    struct table_traffic *t = &c->node->tables;
    const struct table_limits *limits = &c->options.tables;
    uint64_t now_s = controller_now(c) / 1000, more = request->n_writes;
    const struct db_table *table =
        more == 0 ? NULL : db_table_find(c->db, request->writes[0]->table);
    struct table_rate *rate = &t->rate[table == NULL ? 0 : table->id % TABLE_RATES];
    t->writes += more;
    bool over = is_over(now_s, &rate->second, &rate->count, more, limits->table_writes) ||
                is_over(now_s, &t->second, &t->count, more, limits->writes);
    t->throttled += over ? more : 0;
    return over;
}

void handle_table_writes(struct controller *c, struct session_call *call, Weir__TableWrites *in)
{
    Weir__CmdTableWrites writes = WEIR__CMD_TABLE_WRITES__INIT;
    for (size_t i = 0; i < in->n_requests; i++) {
        in->requests[i]->is_throttled = is_throttled(c, in->requests[i]);
    }
    writes.items_max = c->options.tables.items;
    writes.bytes_max = c->options.tables.bytes;
    writes.writes = in;
    Weir__Command command = COMMAND(TABLE_WRITES, table_writes, &writes);
    command_for_call(c, call, &command, (uint32_t)in->n_requests + 1, answer_writes);
}

static void answer_table(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__table_description__descriptor);
}

void handle_table_control(struct controller *c, struct session_call *call, Weir__TableControl *in)
{
    Weir__CmdTableControl control = WEIR__CMD_TABLE_CONTROL__INIT;
    control.control = in;
    Weir__Command command = COMMAND(TABLE_CONTROL, table_control, &control);
    command.request = in->request;
    command_for_call(c, call, &command, 1000, answer_table);
}

/* ---- reading: one call, behind a barrier ---- */

struct table_read {
    struct raft_node_request request;
    struct controller *c;
    struct session_call *call;
    Weir__TableRead *in;
    struct arena arena;
    Weir__TableItems out;
    size_t capacity, bytes;
    /* Of a range. */
    struct db_table *table;
    const Weir__TableIndex *index; /* NULL: the table itself */
    struct key_schema key;         /* of the two */
    uint32_t limit;
    struct attribute last;
    enum status status; /* of a visit */
};

static void refuse(struct table_read *r, enum status status, struct bytes why)
{
    session_reply_error(r->call, status, NULL, "%.*s", (int)why.size, (const char *)why.data);
}

static bool find_table(struct table_read *r, const char *name)
{
    r->table = db_table_find(r->c->db, name);
    if (r->table == NULL) {
        session_reply_error(r->call, STATUS_NOT_FOUND, NULL,
                            "Requested resource not found: Table: %s not found", name);
    }
    return r->table != NULL;
}

static struct bytes of_binary(ProtobufCBinaryData data)
{
    return bytes_of(data.data, data.len);
}

/* Into the answer; the bytes live in the arena. */
static void add_item(struct table_read *r, struct bytes item)
{
    if (r->out.n_items == r->capacity) {
        size_t capacity = r->capacity == 0 ? 64 : 2 * r->capacity;
        ProtobufCBinaryData *items = arena_take(&r->arena, capacity * sizeof(*items));
        if (items == NULL) {
            return;
        }
        if (r->capacity > 0) {
            memcpy(items, r->out.items, r->capacity * sizeof(*items));
        }
        r->out.items = items;
        r->capacity = capacity;
    }
    r->out.items[r->out.n_items++] =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)item.data, .len = item.size};
}

static struct bytes encoded(struct table_read *r, const struct attribute *item)
{
    AUTO(buf_release) struct buf bytes = {0};
    if (attribute_encode(item, &bytes) != STATUS_OK) {
        r->arena.failed = true;
        return (struct bytes){0};
    }
    return arena_copy(&r->arena, buf_bytes(&bytes));
}

/* ---- gets ---- */

static bool read_gets(struct table_read *r)
{
    for (size_t i = 0; i < r->in->n_gets && i < GETS_MAX; i++) {
        AUTO(buf_release) struct buf key = {0};
        struct bytes given = of_binary(r->in->gets[i]->key), why = {0};
        struct attribute item;
        struct db_item row;
        if (!find_table(r, r->in->gets[i]->table)) {
            return false;
        }
        enum status status = attribute_decode(&given, &r->arena, &item);
        if (status == STATUS_OK) {
            status = key_encode(&r->table->key, &item, &r->arena, &key, &why);
        }
        if (status == STATUS_OK && item.count != 1U + (r->table->key.range.size > 0)) {
            status = STATUS_VALIDATION;
            why = bytes_of_string("The provided key element does not match the schema");
        }
        if (status != STATUS_OK) {
            refuse(r, status, why);
            return false;
        }
        bool there = db_item_get(r->c->db, r->table, buf_bytes(&key), &r->arena, &row);
        add_item(r, there ? row.item : (struct bytes){0});
    }
    return true;
}

/* ---- ranges ---- */

/* Where to begin and to end, by the client's conditions. */
static enum status bounds_of_query(struct table_read *r, struct buf *from, struct buf *to,
                                   struct bytes *why)
{
    const Weir__TableRange *in = r->in->range;
    struct key_query query = {.hash_name = bytes_of_string(in->hash_name),
                              .range_name = bytes_of_string(in->range_name),
                              .step = in->range_step};
    struct bytes hash = of_binary(in->hash), low = of_binary(in->low), high = of_binary(in->high);
    enum status status = attribute_decode(&hash, &r->arena, &query.hash);
    if (status == STATUS_OK && low.size > 0) {
        status = attribute_decode(&low, &r->arena, &query.low);
    }
    if (status == STATUS_OK && high.size > 0) {
        status = attribute_decode(&high, &r->arena, &query.high);
    }
    return status == STATUS_OK ? key_bounds(&r->key, &query, &r->arena, from, to, why) : status;
}

static enum status bounds_of_scan(const struct table_read *r, struct buf *from, struct buf *to)
{
    const Weir__TableRange *in = r->in->range;
    uint32_t segments = in->segments == 0 ? 1 : in->segments;
    enum status status = key_of_slot(key_segment_slot(in->segment, segments), from);
    return status == STATUS_OK ? key_of_slot(key_segment_slot(in->segment + 1, segments), to)
                               : status;
}

/* Behind, or before, the last item of the page before. */
static enum status go_on(struct table_read *r, struct buf *from, struct buf *to, struct bytes *why)
{
    AUTO(buf_release) struct buf key = {0};
    AUTO(buf_release) struct buf place = {0};
    struct bytes given = of_binary(r->in->range->start);
    struct attribute last;
    enum status status = attribute_decode(&given, &r->arena, &last);
    if (status == STATUS_OK) {
        status = key_encode(&r->table->key, &last, &r->arena, &key, why);
    }
    if (status == STATUS_OK && r->index != NULL) {
        status = key_encode(&r->key, &last, &r->arena, &place, why);
    }
    if (status == STATUS_OK) {
        status = buf_append(&place, key.data, key.size);
    }
    struct buf *bound = r->in->range->backwards ? to : from;
    bool is_within = place.size > 0 && bytes_compare(buf_bytes(&place), buf_bytes(from)) >= 0 &&
                     bytes_compare(buf_bytes(&place), buf_bytes(to)) < 0;
    if (status == STATUS_OK && !is_within) {
        *why = bytes_of_string("The provided starting key is outside query boundaries based on "
                               "provided conditions");
        return STATUS_VALIDATION;
    }
    bound->size = 0;
    status = status == STATUS_OK ? buf_append(bound, place.data, place.size) : status;
    return status == STATUS_OK && !r->in->range->backwards ? buf_append(bound, "", 1) : status;
}

/* What an index has of an item. */
static void project(struct table_read *r, const struct attribute *item, struct attribute *out)
{
    *out = *item;
    if (r->index == NULL || r->index->projection == WEIR__TABLE_INDEX__PROJECTION__ALL) {
        return;
    }
    *out = (struct attribute){.kind = ATTRIBUTE_M};
    key_of_item(&r->arena, &r->table->key, item, out);
    key_of_item(&r->arena, &r->key, item, out);
    for (size_t i = 0; i < r->index->n_attributes; i++) {
        struct bytes name = bytes_of_string(r->index->attributes[i]);
        const struct attribute *found = attribute_get(item, name);
        if (found != NULL) {
            attribute_put(&r->arena, out, name, found);
        }
    }
}

static bool visit(const struct db_row_of_item *row, void *context)
{
    struct table_read *r = context;
    struct bytes kept = arena_copy(&r->arena, row->item), rest = kept;
    struct attribute item;
    r->status = kept.data == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    bool is_full = ++r->limit == r->in->range->limit;
    r->bytes += row->item.size;
    is_full = is_full || r->bytes >= PAGE_BYTES;
    if (r->status == STATUS_OK && (is_full || r->index != NULL)) {
        r->status = attribute_decode(&rest, &r->arena, &item);
    }
    if (r->status == STATUS_OK && r->index != NULL) {
        struct attribute projected;
        project(r, &item, &projected);
        kept = encoded(r, &projected);
    }
    if (r->status == STATUS_OK && is_full) {
        key_of_item(&r->arena, &r->table->key, &item, &r->last);
        key_of_item(&r->arena, &r->key, &item, &r->last);
        struct bytes last = encoded(r, &r->last);
        r->out.last =
            (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)last.data, .len = last.size};
    }
    add_item(r, kept);
    return r->status == STATUS_OK && !is_full && !r->arena.failed;
}

static bool find_index(struct table_read *r, const char *name)
{
    const Weir__TableInfo *info = r->table->info;
    r->key = r->table->key;
    for (size_t i = 0; i < info->n_indexes && name[0] != '\0'; i++) {
        if (strcmp(info->indexes[i]->name, name) == 0) {
            r->index = info->indexes[i];
            r->key = db_table_key(r->index->key);
        }
    }
    if (name[0] != '\0' && r->index == NULL) {
        session_reply_error(r->call, STATUS_VALIDATION, NULL,
                            "The table does not have the specified index: %s", name);
        return false;
    }
    if (r->in->range->all_attributes && r->index != NULL &&
        r->index->projection != WEIR__TABLE_INDEX__PROJECTION__ALL) {
        session_reply_error(r->call, STATUS_VALIDATION, NULL,
                            "One or more parameter values were invalid: Select type ALL_ATTRIBUTES "
                            "is not supported for global secondary index %s because its projection "
                            "type is not ALL",
                            name);
        return false;
    }
    return true;
}

static bool read_range(struct table_read *r)
{
    AUTO(buf_release) struct buf from = {0};
    AUTO(buf_release) struct buf to = {0};
    const Weir__TableRange *in = r->in->range;
    struct bytes why = {0};
    if (!find_table(r, in->table) || !find_index(r, in->index)) {
        return false;
    }
    enum status status = in->hash_name[0] != '\0' ? bounds_of_query(r, &from, &to, &why)
                                                  : bounds_of_scan(r, &from, &to);
    if (status == STATUS_OK && in->start.len > 0) {
        status = go_on(r, &from, &to, &why);
    }
    if (status == STATUS_OK) {
        const struct db_range range = {.index = r->index == NULL ? 0 : r->index->id,
                                       .backwards = in->backwards,
                                       .from = buf_bytes(&from),
                                       .to = buf_bytes(&to)};
        db_items_each(r->c->db, r->table, &range, visit, r);
        status = r->status;
    }
    if (status != STATUS_OK) {
        refuse(r, status, why.size > 0 ? why : bytes_of_string(status_text(status)));
    }
    return status == STATUS_OK;
}

/* ---- tables ---- */

struct counting {
    uint64_t items, bytes;
};

static bool count(const struct db_row_of_item *row, void *context)
{
    struct counting *counting = context;
    counting->items++;
    counting->bytes += row->place.size;
    return true;
}

static bool describe(struct table_read *r)
{
    Weir__TableDescription *table = arena_take(&r->arena, sizeof(*table));
    if (!find_table(r, r->in->describe)) {
        return false;
    }
    size_t n = r->table->info->n_indexes;
    Weir__TableDescription__Index *index = arena_take(&r->arena, (n + 1) * sizeof(*index));
    Weir__TableDescription__Index **indexes = arena_take(&r->arena, (n + 1) * sizeof(*indexes));
    AUTO(buf_release) struct buf end = {0};
    if (table == NULL || index == NULL || indexes == NULL ||
        key_of_slot(KEY_SLOTS, &end) != STATUS_OK) {
        r->arena.failed = true;
        return true;
    }
    weir__table_description__init(table);
    for (size_t i = 0; i < n; i++) {
        struct counting counting = {0};
        const struct db_range all = {.index = r->table->info->indexes[i]->id,
                                     .from = bytes_of("", 0),
                                     .to = buf_bytes(&end)};
        db_items_each(r->c->db, r->table, &all, count, &counting);
        weir__table_description__index__init(&index[i]);
        index[i].items = counting.items;
        index[i].bytes = counting.bytes;
        indexes[i] = &index[i];
    }
    table->table = r->table->info;
    table->items = r->table->items;
    table->bytes = r->table->bytes;
    table->indexes = indexes;
    table->n_indexes = n;
    r->out.table = table;
    return true;
}

static bool add_name(const char *name, void *context)
{
    struct table_read *r = context;
    uint32_t most = r->in->list < NAMES_MAX ? r->in->list : NAMES_MAX;
    r->out.more_names = r->out.n_names == most;
    if (!r->out.more_names) {
        struct bytes copy = arena_copy(&r->arena, bytes_of_string(name));
        r->out.names[r->out.n_names] = (char *)(uintptr_t)copy.data;
        r->out.n_names += copy.data != NULL;
    }
    return !r->out.more_names && !r->arena.failed;
}

static bool read_any(struct table_read *r)
{
    if (r->in->range != NULL) {
        return read_range(r);
    }
    if (r->in->describe[0] != '\0') {
        return describe(r);
    }
    if (r->in->list > 0) {
        r->out.names = arena_take(&r->arena, (NAMES_MAX + 1) * sizeof(char *));
        if (r->out.names != NULL) {
            db_table_each(r->c->db, r->in->list_after, add_name, r);
        }
        return true;
    }
    return read_gets(r);
}

static void barrier_passed(struct raft_node_request *request, enum status status)
{
    struct table_read *r = CONTAINER_OF(request, struct table_read, request);
    if (status != STATUS_OK) {
        reply_not_active(r->c, r->call);
    } else {
        weir__table_items__init(&r->out);
        bool answers = read_any(r);
        if (answers && r->arena.failed) {
            reply_no_memory(r->call);
        } else if (answers) {
            reply_message(r->call, &r->out.base);
        }
    }
    arena_release(&r->arena);
    weir__table_read__free_unpacked(r->in, NULL);
    free(r);
}

void handle_table_read(struct controller *c, struct session_call *call, Weir__TableRead *in)
{
    (void)in; /* goes with this call; the read needs its own */
    struct table_read *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        reply_no_memory(call);
        return;
    }
    r->c = c;
    r->call = call;
    r->last.kind = ATTRIBUTE_M;
    r->in = weir__table_read__unpack(NULL, call->body.size, call->body.data);
    if (r->in == NULL ||
        raft_node_read_barrier(c->engine->raft, &r->request, barrier_passed) != STATUS_OK) {
        reply_not_active(c, call);
        weir__table_read__free_unpacked(r->in, NULL);
        free(r);
    }
}

/* ---- metrics ---- */

static bool count_table(const char *name, void *context)
{
    struct counting *counting = context;
    (void)name;
    counting->items++;
    return true;
}

void tables_metrics(const struct controller *c, struct metrics *m)
{
    const struct table_traffic *t = &c->node->tables;
    struct counting tables = {0};
    db_table_each(c->db, "", count_table, &tables);
    metrics_one(m, "weir_tables", METRIC_GAUGE, "DynamoDB tables.", (double)tables.items);
    metrics_one(m, "weir_table_bytes", METRIC_GAUGE, "Total size of table items.",
                (double)db_tables_bytes(c->db));
    metrics_one(m, "weir_table_bytes_max", METRIC_GAUGE, "Size limit of all tables (tables-bytes).",
                (double)c->options.tables.bytes);
    metrics_one(m, "weir_table_writes_total", METRIC_COUNTER,
                "Item writes received by the active controller.", (double)t->writes);
    metrics_one(m, "weir_table_throttled_total", METRIC_COUNTER,
                "Item writes throttled by table-writes or tables-writes.", (double)t->throttled);
}
