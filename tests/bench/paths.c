/* The hot paths of a record, the same work at every run: tests/bench/paths counts what they cost.
 *
 * usage: weir_bench_paths calls        PutRecords and GetRecords at a broker with two followers
 *        weir_bench_paths single       PutRecord there: a batch for each record
 *        weir_bench_paths heads        an SDK's request head, its signature, and the response's head
 *        weir_bench_paths read HOW     a backlog of small records: json, cbor or fan-out
 *        weir_bench_paths few|many     the grouping of puts: 12 shards, or 200 among 6,000 streams
 *        weir_bench_paths kafka HOW    Produce and Fetch: batches, append-time, or single records
 *        weir_bench_paths bytes        what a store writes for a byte of payload, in percent, and
 *                                     what it asks of its files */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/stream/quota/quota.h"
#include "tests/bench/file_paths.h"
#include "tests/bench/head_paths.h"
#include "tests/bench/kafka_paths.h"
#include "tests/bench/put_paths.h"
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"
#include "tests/unit/broker/gateway/kinesis/testbed.h"
#include "tests/unit/broker/stream/api/fake_net.h"

enum { CALLS = 30, RECORDS = 100, RECORD_BYTES = 1024, SMALL_RECORD_BYTES = 200, SHARDS = 12 };

static struct testbed testbed;

static void *make(size_t bytes)
{
    void *memory = calloc(1, bytes);
    assert_non_null(memory);
    return memory;
}

static void add(char **at, const char *text)
{
    size_t length = strlen(text);
    memcpy(*at, text, length);
    *at += length;
}

static char *put_records_body(size_t record_bytes)
{
    const size_t text = record_bytes / 3 * 4;
    char *body = make(RECORDS * (text + 64) + 64), *at = body;
    add(&at, "{\"StreamName\":\"s\",\"Records\":[");
    for (int i = 0; i < RECORDS; i++) {
        add(&at, i > 0 ? "," : "");
        add(&at, "{\"PartitionKey\":\"key\",\"Data\":\"");
        for (size_t k = 0; k < text; k++) {
            *at++ = (char)('a' + (k * 7 + (size_t)i) % 26);
        }
        add(&at, "\"}");
    }
    add(&at, "]}");
    return body;
}

/* Whoever calls has a policy for the stream, as `weirctl iam allow` writes it. */
static void give_rights(void)
{
    static char name[] = "", policy[] = "put-s",
                text[] = "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", "
                         "\"Action\": [\"kinesis:PutRecord\", \"kinesis:PutRecords\", "
                         "\"kinesis:Get*\"], \"Resource\": \"arn:aws:kinesis:*:*:stream/s\"}]}";
    Weir__RightsDocument document = WEIR__RIGHTS_DOCUMENT__INIT, *documents = &document;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    document.name = policy;
    document.text = text;
    row.kind = WEIR__RIGHTS_ROW__KIND__USER;
    row.name = name;
    row.documents = &documents;
    row.n_documents = 1;
    assert_int_equal(rights_take(testbed.rights, &row), STATUS_OK);
    rights_set_version(testbed.rights, 1);
}

/* The stream belongs to a team, whose quotas it does not reach. */
static void give_quotas(void)
{
    static char name[] = "s", *prefixes = name;
    static Weir__Team team = WEIR__TEAM__INIT, *teams = &team;
    static Weir__ClusterSettings settings = WEIR__CLUSTER_SETTINGS__INIT;
    team.name = name;
    team.prefixes = &prefixes;
    team.n_prefixes = 1;
    team.stored_bytes = team.write_bytes = UINT32_MAX;
    settings.teams = &teams;
    settings.n_teams = 1;
    quotas_on_settings(testbed.quotas, &settings, 1);
}

static void calls(void)
{
    char *body = put_records_body(RECORD_BYTES);
    testbed_open(&testbed);
    give_rights();
    give_quotas();
    char iterator[512];
    assert_int_equal(testbed_call(&testbed, "GetShardIterator",
                                  "{\"StreamName\":\"s\",\"ShardId\":\"shardId-000000000002\","
                                  "\"ShardIteratorType\":\"LATEST\"}"),
                     200);
    (void)snprintf(iterator, sizeof(iterator), "%s", testbed_text(&testbed, "ShardIterator"));
    for (int i = 0; i < CALLS; i++) {
        /* An iterator no younger than the broker's first GetRecords is checked for a rollback. */
        testbed.world.wall_ms++;
        assert_int_equal(testbed_call(&testbed, "PutRecords", "%s", body), 200);
        assert_int_equal(testbed_count(&testbed, "\"SequenceNumber\""), RECORDS);
        assert_int_equal(testbed_call(&testbed, "GetRecords",
                                      "{\"ShardIterator\":\"%s\",\"Limit\":1000}", iterator),
                         200);
        assert_int_equal(testbed_count(&testbed, "\"Data\""), RECORDS);
        (void)snprintf(iterator, sizeof(iterator), "%s",
                       testbed_text(&testbed, "NextShardIterator"));
    }
    testbed_close(&testbed);
    free(body);
}

static void single_puts(void)
{
    enum { SINGLE_PUTS = 500 };
    char data[SMALL_RECORD_BYTES / 3 * 4 + 1] = "";
    memset(data, 'a', sizeof(data) - 1);
    testbed_open(&testbed);
    give_rights();
    for (int i = 0; i < SINGLE_PUTS; i++) {
        assert_int_equal(
            testbed_call(&testbed, "PutRecord",
                         "{\"StreamName\":\"s\",\"PartitionKey\":\"key\",\"Data\":\"%s\"}", data),
            200);
    }
    testbed_close(&testbed);
}

static void subscribe_to_backlog(void)
{
    static char name[] = "c";
    static Weir__Consumer consumer = WEIR__CONSUMER__INIT, *consumers = &consumer;
    static Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    const struct testbed_shard gone = {.phase = WEIR__SHARD_PHASE__SHARD_DELETED};
    const struct testbed_shard open = {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE};
    consumer.name = name;
    consumer.created_s = 1;
    consumer.state = WEIR__CONSUMER_STATE__CONSUMER_ACTIVE;
    attributes.n_consumers = 1;
    attributes.consumers = &consumers;
    testbed.attributes = &attributes;
    testbed.events = 1;
    testbed_shards(&testbed, (const struct testbed_shard[]){gone, gone, open}, 3);
    assert_int_equal(testbed_call(&testbed, "SubscribeToShard",
                                  "{\"ConsumerARN\":\"arn:aws:kinesis:us-east-1:000000000000:"
                                  "stream/s/consumer/c:1\",\"ShardId\":\"shardId-000000000002\","
                                  "\"StartingPosition\":{\"Type\":\"TRIM_HORIZON\"}}"),
                     200);
    assert_int_equal(testbed_count(&testbed, "\"Data\""), CALLS * RECORDS);
}

static void get_backlog(bool is_cbor)
{
    assert_int_equal(testbed_call(&testbed, "GetShardIterator",
                                  "{\"StreamName\":\"s\",\"ShardId\":\"shardId-000000000002\","
                                  "\"ShardIteratorType\":\"TRIM_HORIZON\"}"),
                     200);
    const char *iterator = testbed_text(&testbed, "ShardIterator");
    testbed.is_cbor = is_cbor;
    if (is_cbor) {
        assert_int_equal(testbed_call(&testbed, "GetRecords", "\xa1\x6dShardIterator\x78%c%s",
                                      (int)strlen(iterator), iterator),
                         200);
        assert_int_equal(testbed_count(&testbed, "Records\x99\x0b\xb8"), 1); /* a list of 3,000 */
    } else {
        assert_int_equal(
            testbed_call(&testbed, "GetRecords", "{\"ShardIterator\":\"%s\"}", iterator), 200);
        assert_int_equal(testbed_count(&testbed, "\"Data\""), CALLS * RECORDS);
    }
}

static void read_backlog(const char *how)
{
    char *body = put_records_body(SMALL_RECORD_BYTES);
    testbed_open(&testbed);
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(testbed_call(&testbed, "PutRecords", "%s", body), 200);
    }
    if (strcmp(how, "fan-out") == 0) {
        subscribe_to_backlog();
    } else {
        get_backlog(strcmp(how, "cbor") == 0);
    }
    testbed_close(&testbed);
    free(body);
}

static uint64_t written;
static ssize_t (*write_before)(void *context, int fd, const struct iovec *from, int count,
                               uint64_t at);

static ssize_t write_counted(void *context, int fd, const struct iovec *from, int count,
                             uint64_t at)
{
    ssize_t put = write_before(context, fd, from, count, at);
    (void)__atomic_add_fetch(&written, put > 0 ? (uint64_t)put : 0, __ATOMIC_RELAXED);
    return put;
}

/* Each round every shard gets a batch; then all is synced, segments as well. */
static uint64_t percent_written(uint32_t payload, uint32_t rounds)
{
    struct store_fixture f;
    struct disk disk = *disk_os();
    write_before = disk.write;
    disk.write = write_counted;
    disk.is_os = false; /* no write goes past it */
    fixture_init(&f);
    f.options.disk = &disk;
    f.options.segment_bytes = 16 * 1024 * 1024;
    f.options.journal_file_bytes = 4 * 1024 * 1024;
    f.options.journal_files = 16;
    f.options.ring_bytes = 16 * 1024 * 1024;
    fixture_open(&f);
    struct shard_log *log[SHARDS];
    for (uint32_t i = 0; i < SHARDS; i++) {
        log[i] = fixture_create(&f, i + 1);
    }
    uint64_t before = 0;
    for (uint32_t round = 0; round < 2 * rounds; round++) {
        before = round == rounds ? written : before; /* by then the files are there */
        for (uint32_t i = 0; i < SHARDS; i++) {
            (void)fixture_append(&f, log[i], 1, 64, payload);
        }
        assert_int_equal(store_sync(f.store, true), STATUS_OK);
    }
    uint64_t all = written - before;
    fixture_release(&f);
    return all * 100 / ((uint64_t)rounds * SHARDS * payload);
}

/* Click events of about 1 KiB. Returns the bytes of their data. */
static uint64_t put_clicks(void)
{
    uint64_t bytes = 0;
    uint32_t noise = 1;
    char *body = make(RECORDS * 2 * RECORD_BYTES), *at = body;
    add(&at, "{\"StreamName\":\"s\",\"Records\":[");
    for (int i = 0; i < RECORDS; i++) {
        char data[RECORD_BYTES + 128];
        size_t size = 0;
        while (size < RECORD_BYTES) {
            noise = noise * 1664525 + 1013904223;
            size += (size_t)snprintf(data + size, sizeof(data) - size,
                                     "{\"user\":%u,\"page\":\"/catalog/%u\",\"clicked\":true}\n",
                                     noise >> 12, noise >> 24);
        }
        add(&at, i > 0 ? "," : "");
        add(&at, "{\"PartitionKey\":\"key\",\"Data\":\"");
        at += EVP_EncodeBlock((uint8_t *)at, (const uint8_t *)data, (int)size);
        add(&at, "\"}");
        bytes += size;
    }
    add(&at, "]}");
    assert_int_equal(testbed_call(&testbed, "PutRecords", "%s", body), 200);
    free(body);
    return bytes;
}

/* What the leader sends to a follower that has a GetRecords for all of it. */
static uint64_t bytes_to_follower(void)
{
    Weir__Read read = WEIR__READ__INIT;
    read.shard = SHARD_ID;
    read.may_refer = true;
    struct fake_call call;
    fake_call_init(&call, RPC_READ, &read.base, (struct bytes){0});
    call.call.caller.role = RPC_ROLE_BROKER;
    call.call.caller.id = 2;
    assert_true(api_called(testbed.api, &call.call) && call.over && call.status == STATUS_OK);
    uint64_t bytes = call.body.size + call.attachment.size;
    fake_call_release(&call);
    return bytes;
}

static void print_bytes_of_clicks(void)
{
    testbed_open_compressing(&testbed);
    uint64_t plain = 0;
    for (int i = 0; i < CALLS; i++) {
        plain += put_clicks();
    }
    const struct shard *shard = world_shard(&testbed.world, 1);
    uint64_t stored = shard_log_bytes_between(shard->log, 0, shard->commit, NULL);
    (void)printf("bytes-json %llu\n", (unsigned long long)(stored * 100 / plain));
    (void)printf("bytes-forwarded-read %llu\n",
                 (unsigned long long)(bytes_to_follower() * 100 / plain));
    testbed_close(&testbed);
}

int main(int argc, char **argv)
{
    (void)setenv("TMPDIR", "/dev/shm", 0);
    if (argc == 2 && strcmp(argv[1], "calls") == 0) {
        calls();
    } else if (argc == 2 && strcmp(argv[1], "single") == 0) {
        single_puts();
    } else if (argc == 2 && strcmp(argv[1], "heads") == 0) {
        exchange_heads(CALLS * RECORDS);
    } else if (argc == 3 && strcmp(argv[1], "read") == 0) {
        read_backlog(argv[2]);
    } else if (argc == 2 && strcmp(argv[1], "few") == 0) {
        put_into_shards(1, SHARDS);
    } else if (argc == 2 && strcmp(argv[1], "many") == 0) {
        put_into_shards(6000, 200);
    } else if (argc == 2 && strcmp(argv[1], "tokens") == 0) {
        remember_calls();
    } else if (argc == 3 && strcmp(argv[1], "kafka") == 0) {
        produce_and_fetch(strcmp(argv[2], "single") == 0 ? 1 : RECORDS,
                          strcmp(argv[2], "append-time") == 0);
    } else if (argc == 2 && strcmp(argv[1], "bytes") == 0) {
        (void)printf("bytes-large %llu\n", (unsigned long long)percent_written(65536, 40));
        (void)printf("bytes-medium %llu\n", (unsigned long long)percent_written(8192, 200));
        (void)printf("bytes-small %llu\n", (unsigned long long)percent_written(1024, 200));
        print_bytes_of_clicks();
        print_file_costs();
    } else {
        (void)fprintf(
            stderr,
            "usage: weir_bench_paths calls|single|heads|read HOW|few|many|kafka HOW|bytes\n");
        return 2;
    }
    return 0;
}
