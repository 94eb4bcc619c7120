/* The producers of weir bench: a thread and a connection each. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "apps/cli/data/bench.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { SLACK_US = 1000 /* a thread sleeps no shorter */ };
enum { POOL_RECORDS = 64 };
enum { SHARD_BUFFER_BYTES = 1024 * 1024, BUFFER_BYTES_MAX = 64 * 1024 * 1024 };

/* At full speed the buffer is always full, so the latency is its size divided by the rate. More than
 * can be in flight would add nothing else. */
static enum weir_status open_producer(struct bench_producer *p, struct weir_error *error)
{
    const struct bench *bench = p->bench;
    struct weir_producer_options options = bench->options.producer;
    struct weir_stream *stream;
    enum weir_status status = weir_stream_describe(p->client, bench->stream, false,
                                                   bench->program->timeout_ms, &stream, NULL);
    if (status == WEIR_OK) {
        uint64_t bytes = stream->shard_count *
                         max_u64(SHARD_BUFFER_BYTES, UINT64_C(8) * bench->options.record_bytes);
        bool is_plain = options.gather_ms == 0 && bench->options.rate == 0;
        options.buffer_bytes = is_plain ? min_u64(bytes, BUFFER_BYTES_MAX) : 0;
        weir_stream_free(stream);
    }
    return weir_producer_open(p->client, bench->stream, &options, bench->program->timeout_ms,
                              &p->producer, error);
}

/* ---- made-up records ---- */

static uint64_t next_random(uint64_t *state)
{
    uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return z ^ z >> 31;
}

/* Text that looks like a log's: words, and numbers that do not repeat. */
static void fill(uint8_t *at, size_t size, uint64_t *random)
{
    static const char *const words[] = {"level=info ", "user=",    "request ",  "path=/orders/",
                                        "status=200 ", "took=",    "region=a ", "session=",
                                        "accepted ",   "retry=0 ", "queue=",    "shard="};
    size_t done = 0;
    while (done < size) {
        uint64_t z = next_random(random);
        char text[48];
        int length = snprintf(text, sizeof(text), "%s%" PRIu64 " ",
                              words[z % (sizeof(words) / sizeof(words[0]))], z >> 44);
        size_t some = (size_t)length < size - done ? (size_t)length : size - done;
        memcpy(at + done, text, some);
        done += some;
    }
}

static bool make_pool(struct bench *bench)
{
    size_t size = (size_t)bench->options.record_bytes * (POOL_RECORDS + 1);
    uint64_t random = bench->run;
    bench->pool = malloc(size);
    if (bench->pool != NULL) {
        fill(bench->pool, size, &random);
    }
    return bench->pool != NULL;
}

/* ---- a producer's thread ---- */

/* How many records of all producers are due. They take turns. */
static uint64_t due(const struct bench *bench, uint64_t now_us)
{
    if (bench->options.rate == 0) {
        return UINT64_MAX;
    }
    double seconds = (double)(now_us - bench->begin_us) / 1e6;
    return (uint64_t)(seconds * (double)bench->options.rate) + 1;
}

static void *put_records(void *data)
{
    struct bench_producer *p = data;
    const struct bench *bench = p->bench;
    const struct bench_options *o = &bench->options;
    uint64_t random = bench->run ^ (uint64_t)(uintptr_t)p, sent = 0;
    size_t pool_bytes = (size_t)o->record_bytes * POOL_RECORDS;
    uint64_t turn = (uint64_t)(p - bench->producers);
    uint8_t *record = malloc(o->record_bytes);
    if (record == NULL) {
        p->status = WEIR_NO_MEMORY;
        return NULL;
    }
    uint64_t end_us = bench->begin_us + o->duration_ms * UINT64_C(1000);
    uint64_t now_us;
    while (p->status == WEIR_OK && (now_us = clock_steady_us()) < end_us) {
        if (sent * o->producers + turn >= due(bench, now_us)) {
            (void)nanosleep(&(struct timespec){.tv_nsec = SLACK_US * 1000}, NULL);
            continue;
        }
        uint64_t z = next_random(&random);
        char key[32];
        int key_size = snprintf(key, sizeof(key), "key-%" PRIu64, z % o->keys);
        memcpy(record, bench->pool + (z >> 20) % pool_bytes, o->record_bytes);
        put_u64(record, bench->run);
        put_u64(record + 8, now_us);
        put_u64(record + 16, sent);
        const struct weir_record one = {
            .key = key, .key_size = (size_t)key_size, .data = record, .data_size = o->record_bytes};
        p->status = weir_put(p->producer, &one, NULL);
        sent++;
    }
    free(record);
    return NULL;
}

int bench_producers_open(struct bench *bench)
{
    struct weir_error error;
    if (bench->options.producers > 0 && !make_pool(bench)) {
        return program_fail(bench->program, WEIR_NO_MEMORY, "out of memory");
    }
    for (uint32_t i = 0; i < bench->options.producers; i++) {
        struct bench_producer *p = &bench->producers[i];
        p->bench = bench;
        if (program_connect(bench->program, &p->client, &error) != WEIR_OK ||
            open_producer(p, &error) != WEIR_OK) {
            return program_error(bench->program, &error);
        }
    }
    return EXIT_CODE_OK;
}

int bench_producers_start(struct bench *bench)
{
    for (uint32_t i = 0; i < bench->options.producers; i++) {
        struct bench_producer *p = &bench->producers[i];
        if (pthread_create(&p->thread, NULL, put_records, p) != 0) {
            return program_fail(bench->program, WEIR_NO_MEMORY, "cannot start a thread");
        }
        p->running = true;
    }
    return EXIT_CODE_OK;
}

int bench_producers_join(struct bench *bench)
{
    int code = EXIT_CODE_OK;
    for (uint32_t i = 0; i < bench->options.producers; i++) {
        struct bench_producer *p = &bench->producers[i];
        struct weir_error error;
        if (!p->running) {
            continue;
        }
        (void)pthread_join(p->thread, NULL);
        p->running = false;
        if (p->status != WEIR_OK) {
            code = program_fail(bench->program, p->status, "producer %u: %s", i + 1,
                                weir_status_text(p->status));
        }
        if (weir_producer_flush(p->producer, &error) != WEIR_OK) {
            code = program_error(bench->program, &error);
        }
    }
    return code;
}

void bench_producers_close(struct bench *bench)
{
    for (uint32_t i = 0; i < bench->options.producers; i++) {
        weir_producer_close(bench->producers[i].producer);
        weir_client_close(bench->producers[i].client);
    }
    free(bench->pool);
}
