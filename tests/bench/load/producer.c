/* Writes records, and sends them again until they are acknowledged.
 *
 * With a rate, record n is due at n / rate on shard n % shards, and its latency counts from then,
 * however late it is sent: a stall is charged to all records that it delays. Without a rate, every
 * shard keeps its window full. */
#include "base/minmax.h"
#include "tests/bench/load/contents.h"
#include "tests/bench/load/load.h"

enum { FILLER_BYTES = 1024 * 1024, BACKOFF_US = 20000, TICK_US = 1000 };

struct request {
    struct batch batch;
    struct connection *connection; /* NULL: not in flight */
    uint64_t sent_us;
    uint16_t attempts;
    bool is_stored;
};

struct shard {
    uint32_t node;
    uint64_t next_record, backoff_until_us;
    /* Requests [oldest, end) are in the window; all before `unsent` are in flight or stored. */
    uint64_t oldest, unsent, end;
    struct request *window;
};

static struct shard shards[SHARDS_MAX];
static struct connection **connections; /* by node, then by number */
static uint8_t filler[FILLER_BYTES + DATA_BYTES_MAX];
static uint64_t start_us, created;
static bool is_running;

void producer_init(void)
{
    contents_fill(filler, sizeof(filler), options.json);
    for (uint32_t i = 0; i < options.shards; i++) {
        shards[i].node = initial_leader(i);
        shards[i].window = calloc(options.window, sizeof(struct request));
        CHECK(shards[i].window != NULL);
    }
    connections = calloc((size_t)node_count * options.connections, sizeof(struct connection *));
    CHECK(connections != NULL);
    for (uint32_t i = 0; i < node_count * options.connections; i++) {
        connections[i] = connection_new(i / options.connections);
    }
}

void producer_start(void)
{
    start_us = clock_steady_us();
    is_running = true;
}

void producer_stop(void)
{
    is_running = false;
}

bool producer_is_drained(void)
{
    return acknowledged.total == created;
}

static uint64_t due_us(uint32_t shard, uint64_t record)
{
    return start_us + (record * options.shards + shard) * 1000000 / options.rate;
}

void producer_fill(const struct batch *batch, uint32_t index, uint8_t *record)
{
    struct stamp stamp = {.shard = batch->shard, .number = batch->first + index};
    stamp.created_us = options.rate > 0 ? due_us(batch->shard, stamp.number) : batch->created_us;
    memcpy(record, filler + (stamp.number * 1031 + stamp.shard * 977) % FILLER_BYTES,
           options.record_bytes);
    memcpy(record, &stamp, sizeof(stamp));
}

static struct request *request_at(const struct shard *shard, uint64_t number)
{
    return &shard->window[number % options.window];
}

static void finish_attempt(struct request *request, enum outcome outcome)
{
    const struct batch *batch = &request->batch;
    struct shard *shard = &shards[batch->shard];
    if (outcome == NOT_LEADER && shard->node == request->connection->node) {
        shard->node = (shard->node + 1) % node_count;
    }
    request->connection->in_flight--;
    request->connection = NULL;
    if (outcome != STORED) {
        acknowledged.repeated += batch->count;
        shard->unsent = shard->oldest;
        shard->backoff_until_us = clock_steady_us() + BACKOFF_US;
        return;
    }
    progress_add(&acknowledged, batch->shard, batch->created_us, batch->count);
    request->is_stored = true;
    while (shard->oldest < shard->end && request_at(shard, shard->oldest)->is_stored) {
        shard->oldest++;
    }
    shard->unsent = max_u64(shard->unsent, shard->oldest);
}

void producer_on_response(uint64_t token, enum outcome outcome)
{
    CHECK(token >> 32 < options.shards);
    struct request *request = request_at(&shards[token >> 32], (uint16_t)token);
    if (request->connection != NULL && request->batch.token == token) {
        finish_attempt(request, outcome);
    }
}

static void retry_all(const struct shard *shard, const struct connection *c)
{
    for (uint64_t i = shard->oldest; i < shard->end; i++) {
        if (request_at(shard, i)->connection == c) {
            finish_attempt(request_at(shard, i), NOT_LEADER);
        }
    }
}

void producer_on_closed(const struct connection *c)
{
    for (uint32_t i = 0; i < options.shards && c->in_flight > 0; i++) {
        retry_all(&shards[i], c);
    }
}

static void check_timeout(const struct shard *shard, uint64_t now_us)
{
    const struct request *oldest = request_at(shard, shard->oldest);
    if (oldest->connection == NULL || now_us - oldest->sent_us < options.timeout_ms * 1000) {
        return;
    }
    if (driver->one_request) {
        connection_close(oldest->connection);
    } else {
        retry_all(shard, oldest->connection);
    }
}

/* False: nothing is due, or the window is full. */
static bool create_request(uint32_t index, uint64_t now_us)
{
    struct shard *shard = &shards[index];
    if (!is_running || shard->end - shard->oldest == options.window) {
        return false;
    }
    uint32_t count = options.rate > 0 ? 0 : options.batch;
    while (count < options.batch && due_us(index, shard->next_record + count) <= now_us) {
        count++;
    }
    if (count == 0) {
        return false;
    }
    struct request *request = request_at(shard, shard->end++);
    request->is_stored = false;
    request->batch =
        (struct batch){.shard = index,
                       .count = count,
                       .first = shard->next_record,
                       .created_us = options.rate > 0 ? due_us(index, shard->next_record) : now_us};
    shard->next_record += count;
    created += count;
    return true;
}

/* NULL: the shard has to wait. */
static struct connection *choose_connection(uint32_t index)
{
    struct shard *shard = &shards[index];
    for (uint32_t i = 0; i < options.connections; i++) {
        struct connection *c =
            connections[shard->node * options.connections + (index + i) % options.connections];
        if (c->state != READY) {
            shard->node = (shard->node + 1) % node_count;
            return NULL;
        }
        if (!driver->one_request || c->in_flight == 0) {
            return c;
        }
    }
    return NULL;
}

static void send_requests(uint32_t index, uint64_t now_us)
{
    struct shard *shard = &shards[index];
    for (; shard->unsent < shard->end || create_request(index, now_us); shard->unsent++) {
        struct request *request = request_at(shard, shard->unsent);
        if (request->is_stored || request->connection != NULL) {
            continue;
        }
        request->connection = choose_connection(index);
        if (request->connection == NULL) {
            return;
        }
        request->connection->in_flight++;
        request->sent_us = now_us;
        request->attempts++;
        request->batch.token = (uint64_t)index << 32 | (uint64_t)request->attempts << 16 |
                               shard->unsent % options.window;
        driver->send_batch(request->connection, &request->batch);
    }
}

uint64_t producer_step(void)
{
    uint64_t now_us = clock_steady_us(), wait_us = TICK_US;
    for (uint32_t i = 0; start_us > 0 && i < options.shards; i++) {
        check_timeout(&shards[i], now_us);
        if (now_us >= shards[i].backoff_until_us) {
            send_requests(i, now_us);
        }
        uint64_t next_us = options.rate > 0 ? due_us(i, shards[i].next_record) : 0;
        wait_us = next_us > now_us ? min_u64(wait_us, next_us - now_us) : wait_us;
    }
    return wait_us;
}
