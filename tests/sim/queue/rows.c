/* Stand-ins for the controllers' rows, which reach each broker late, and for a stream. */
#include "broker/queue/core/record.h"
#include "tests/sim/queue/sim.h"

static char names[QUEUES + 1][16] = {[STANDARD] = "jobs",
                                     [STANDARD_DEAD] = "dead",
                                     [FIFO] = "jobs.fifo",
                                     [FIFO_DEAD] = "dead.fifo",
                                     [OVER_STREAM] = "stream/jobs"};

/* ---- hooks ---- */

static const Weir__QueueRow *find_row(void *context, uint64_t queue)
{
    const struct leader *l = context;
    CHECK(queue <= QUEUES);
    return l->sim->rows[l->sim->known_version[l->broker->id]][queue];
}

static const Weir__QueueRow *find_row_named(void *context, const char *name)
{
    for (uint32_t queue = 1; queue < OVER_STREAM; queue++) {
        if (strcmp(names[queue], name) == 0) {
            return find_row(context, queue);
        }
    }
    return NULL;
}

static enum status read_stream(void *context, const struct ledger_position *position,
                               struct ledger_stream_record *out)
{
    struct sim *sim = ((struct leader *)context)->sim;
    if (position->offset >= sim->stream_end[position->shard]) {
        return position->shard == 0 && sim->stream_has_split ? STATUS_SEALED : STATUS_NOT_FOUND;
    }
    const struct copy *copy = reference_find(sim, &sim->parts[position->part],
                                             stream_message_id(position->shard, position->offset));
    uint8_t *body = sim_take(sim, U64);
    put_u64(body, copy->body);
    *out = (struct ledger_stream_record){
        .offset = position->offset, .arrival_ms = copy->born_ms, .data = bytes_of(body, U64)};
    return STATUS_OK;
}

static struct ledger_backlog stream_backlog(void *context, const struct ledger_position *position)
{
    uint64_t end = ((struct leader *)context)->sim->stream_end[position->shard];
    return (struct ledger_backlog){.records = end - position->offset};
}

static uint64_t stream_retention_ms(void *context, uint32_t stream)
{
    (void)stream;
    return find_row(context, OVER_STREAM)->settings->retention_s * UINT64_C(1000);
}

void rows_set_hooks(struct ledger_hooks *hooks)
{
    hooks->row = find_row;
    hooks->row_named = find_row_named;
    hooks->read_stream = read_stream;
    hooks->stream_backlog = stream_backlog;
    hooks->stream_retention_ms = stream_retention_ms;
}

/* ---- the way to the leaders ---- */

static void apply_to_part(struct leader *l, const struct sim_part *part)
{
    static const struct ledger_cursor cursors[STREAM_SHARDS] = {
        {.shard = 0}, {.shard = 1}, {.shard = 2}};
    const Weir__QueueTarget *target = &part->target;
    ledger_on_change(l->core, target->part);
    if (target->queue == OVER_STREAM) {
        ledger_add_cursors(l->core, leader_now_ms(l), target->queue, target->part, cursors,
                           l->sim->stream_has_split ? STREAM_SHARDS : 1);
    } else if (part->redrive.task != 0) {
        ledger_redrive(l->core, leader_now_ms(l), target->queue, target->part, &part->redrive);
    }
}

void rows_apply(struct leader *l)
{
    for (uint32_t id = 1; id <= l->sim->part_count; id++) {
        if (l->sim->parts[id].target.ledger == l->shard) {
            apply_to_part(l, &l->sim->parts[id]);
        }
    }
}

static void on_rows(struct sim *sim, void *context)
{
    const struct broker *b = context;
    sim->known_version[b->id] = sim->version;
    for (uint32_t s = 0; s < sim->w->plan.shards; s++) {
        if (leader_enter(&sim->leaders[b->id][s])) {
            rows_apply(&sim->leaders[b->id][s]);
        }
    }
}

static void publish(struct sim *sim)
{
    for (uint32_t id = 1; id <= sim->w->plan.brokers; id++) {
        sim_after(sim, draw_exponential(sim->w, 100 * MS), id, on_rows, &sim->w->broker[id]);
    }
}

/* ---- changes ---- */

/* The versions of a row share its array of layouts. */
static void add_layout(struct sim *sim, Weir__QueueRow *row, size_t parts)
{
    Weir__QueueLayout *layout = sim_take(sim, sizeof(*layout));
    weir__queue_layout__init(layout);
    layout->number = (uint32_t)row->n_layouts;
    layout->parts = sim_take(sim, parts * sizeof(Weir__QueuePart *));
    row->layouts[row->n_layouts++] = layout;
    row->version = sim->version + 1;
    while (layout->n_parts < parts) {
        Weir__QueuePart *listed = sim_take(sim, sizeof(*listed));
        struct sim_part *part = &sim->parts[++sim->part_count];
        weir__queue_part__init(listed);
        weir__queue_target__init(&part->target);
        part->target.queue = row->id;
        part->target.part = listed->id = sim->part_count;
        part->target.ledger = listed->ledger = draw(sim->w, 0, sim->w->plan.shards - 1);
        layout->parts[layout->n_parts++] = listed;
        TRACE(sim->w, "queue %s: part %u in ledger %" PRIu64, row->name, sim->part_count,
              listed->ledger);
        consumers_start(sim, part);
    }
}

static void on_layout_change(struct sim *sim, void *context)
{
    (void)context;
    uint64_t queue = draw(sim->w, STANDARD, FIFO_DEAD);
    Weir__QueueRow *row = sim_take(sim, sizeof(*row));
    *row = *newest_row(sim, queue);
    sim->version++;
    memcpy(sim->rows[sim->version], sim->rows[sim->version - 1], sizeof(sim->rows[0]));
    sim->rows[sim->version][queue] = row;
    add_layout(sim, row, draw(sim->w, 1, 2));
    publish(sim);
}

static void on_redrive(struct sim *sim, void *context)
{
    (void)context;
    uint64_t queue = chance(sim->w, 500) ? STANDARD_DEAD : FIFO_DEAD;
    struct ledger_redrive order = {.task = ++sim->unique};
    order.destination = chance(sim->w, 500) ? queue - 1 : 0;
    order.interval_us = chance(sim->w, 500) ? 20 * MS : 0;
    bool cancels = chance(sim->w, 200);
    for (uint32_t id = 1; id <= sim->part_count; id++) {
        struct sim_part *part = &sim->parts[id];
        if (part->target.queue == queue) {
            part->redrive = cancels ? part->redrive : order;
            part->redrive.cancel = cancels;
        }
    }
    publish(sim);
}

static void on_stream_news(struct sim *sim, void *context)
{
    if (leader_enter(context)) {
        apply_to_part(context, &sim->parts[OVER_STREAM]);
    }
}

static void on_stream_put(struct sim *sim, void *context)
{
    (void)context;
    struct sim_part *part = &sim->parts[OVER_STREAM];
    sim->stream_has_split = sim->stream_has_split || chance(sim->w, 50);
    uint32_t shard = sim->stream_has_split ? (uint32_t)draw(sim->w, 1, STREAM_SHARDS - 1) : 0;
    uint64_t id = stream_message_id(shard, sim->stream_end[shard]++);
    reference_add(
        sim, (struct copy){.part = part, .id = id, .body = ++sim->unique, .born_ms = true_ms(sim)});
    for (uint32_t b = 1; b <= sim->w->plan.brokers; b++) {
        sim_after(sim, MS, b, on_stream_news, &sim->leaders[b][part->target.ledger]);
    }
}

/* Its first part gets the queue's id. */
static void create_queue(struct sim *sim, uint32_t queue)
{
    Weir__QueueRow *row = sim_take(sim, sizeof(*row));
    Weir__QueueSettings *settings = sim_take(sim, sizeof(*settings));
    weir__queue_settings__init(settings);
    settings->deduplicate_by_group = true;
    settings->delay_s = queue == FIFO; /* limits the delays of its sends */
    settings->retention_s =
        queue != OVER_STREAM && chance(sim->w, 200) ? (uint32_t)draw(sim->w, 1, 3) : 3600;
    if (queue != STANDARD_DEAD && queue != FIFO_DEAD) {
        settings->max_receives = (uint32_t)draw(sim->w, 1, 3);
        settings->dead_letter_queue = names[queue == OVER_STREAM ? 0 : queue + 1];
    }
    weir__queue_row__init(row);
    row->id = queue;
    row->name = names[queue];
    row->kind = queue == OVER_STREAM   ? WEIR__QUEUE_ROW__KIND__STREAM
                : is_fifo_queue(queue) ? WEIR__QUEUE_ROW__KIND__FIFO
                                       : WEIR__QUEUE_ROW__KIND__STANDARD;
    row->stream = queue == OVER_STREAM;
    row->settings = settings;
    row->layouts = sim_take(sim, (LAYOUT_CHANGES_MAX + 1) * sizeof(Weir__QueueLayout *));
    sim->rows[0][queue] = row;
    add_layout(sim, row, 1);
}

/* Up to `most` times while the faults last. */
static void scatter(struct sim *sim, uint32_t most, void (*on_timer)(struct sim *, void *))
{
    for (uint64_t n = draw(sim->w, 0, most); n > 0; n--) {
        sim_after(sim, draw(sim->w, 0, sim->w->plan.faults_end_us), CLIENTS, on_timer, NULL);
    }
}

void rows_start(struct sim *sim)
{
    for (uint32_t queue = 1; queue <= QUEUES; queue++) {
        create_queue(sim, queue);
    }
    scatter(sim, LAYOUT_CHANGES_MAX, on_layout_change);
    scatter(sim, 6, on_redrive);
    scatter(sim, 60, on_stream_put);
}
