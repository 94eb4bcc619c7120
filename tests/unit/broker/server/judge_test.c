/* A user without any permission gets no call through, however it encodes the shard. */
#include "broker/server/judge.h"

#include "broker/server/doubts.h"
#include "broker/server/health.h"
#include "broker/stream/shard/shard.h"
#include "tests/support/test.h"

/* Shard 0 of streams 1 and 2 as varints. Both have replicas here; the metadata list only the first. */
#define LISTED   "\x80\x80\x80\x80\x10"
#define UNLISTED "\x80\x80\x80\x80\x20"

/* The rest of the broker. */

bool doubts_none(const struct doubts *doubts)
{
    (void)doubts;
    return true;
}

bool doubts_is_behind(const struct doubts *doubts)
{
    (void)doubts;
    return false;
}

uint64_t health_cluster_ms(const struct health *health)
{
    (void)health;
    return 1;
}

struct shard *shards_find(const struct shards *set, uint64_t id)
{
    static struct shard replica;
    (void)set;
    return id >> 32 == 1 || id >> 32 == 2 ? &replica : NULL;
}

bool judge_key_scope(const struct judge *judge, struct session_key_scope *out)
{
    (void)judge;
    (void)out;
    return false;
}

enum status judge_find_key(const struct judge *judge, const struct session_user *user,
                           const char *date, struct session_key *out)
{
    (void)judge;
    (void)user;
    (void)date;
    (void)out;
    return STATUS_UNAVAILABLE;
}

static void on_reply(struct session_call *call, const struct session_payload *payload,
                     const struct error *error, const char *hint)
{
    (void)payload;
    (void)hint;
    *(enum status *)call->data = error->status;
}

static enum status status_of(enum rpc_method method, const char *body)
{
    static const struct doors doors;
    char name[] = "orders";
    uint8_t cluster[CLUSTER_ID_BYTES] = {1};
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams[] = {&stream};
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    stream.id = 1;
    stream.name = name;
    stream.shard_count = 1;
    update.full = true;
    update.version = 1;
    update.cluster = (ProtobufCBinaryData){sizeof(cluster), cluster};
    update.streams = streams;
    update.n_streams = 1;
    struct route *route = route_new(NULL);
    assert_int_equal(route_apply(route, &update, NULL), STATUS_OK);
    const struct judge judge = {.route = route, .rights = rights_new(), .doors = &doors};
    rights_set_version(judge.rights, 1);

    enum status status = STATUS_OK;
    struct session_call call = {.caller = {.role = RPC_ROLE_USER, .name = "app"},
                                .method = method,
                                .body = bytes_of_string(body),
                                .local = on_reply,
                                .data = &status};
    bool is_passed = judge_call(&judge, &call);
    assert_int_equal(is_passed, status == STATUS_OK);
    rights_free(judge.rights);
    route_free(route);
    return status;
}

static const enum rpc_method methods[] = {RPC_PUT,     RPC_READ,          RPC_SUBSCRIBE,
                                          RPC_RESOLVE, RPC_PRODUCER_MARK, RPC_HOT_KEYS};

TEST(the_shard_is_read_as_its_handler_reads_it)
{
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        assert_int_equal(status_of(methods[i], "\x08" LISTED), STATUS_DENIED);
        assert_int_equal(status_of(methods[i], "\x78\x01\x08" LISTED),
                         STATUS_DENIED); /* not first */
        assert_int_equal(status_of(methods[i], "\x08\x01\x08" LISTED), STATUS_DENIED); /* twice */
        assert_int_equal(status_of(methods[i], "\x08\x80"), STATUS_INVALID);
    }
}

TEST(a_replica_that_the_metadata_do_not_list_is_not_served)
{
    assert_int_equal(status_of(RPC_READ, "\x08" UNLISTED), STATUS_UNAVAILABLE);
    assert_int_equal(status_of(RPC_READ, "\x08\x01"), STATUS_OK); /* its handler finds nothing */
}

TEST(figures_need_a_permission_on_the_stream_or_the_cluster)
{
    assert_int_equal(status_of(RPC_SHARD_STATUS, "\x08" LISTED), STATUS_DENIED);
    assert_int_equal(status_of(RPC_SHARD_STATUS, "\x08" UNLISTED), STATUS_DENIED);
    assert_int_equal(status_of(RPC_SHARD_STATUS, ""), STATUS_DENIED);
    assert_int_equal(status_of(RPC_HISTORY, "\x0a\x02\x10\x01"), STATUS_DENIED); /* stream 1 */
    assert_int_equal(status_of(RPC_HISTORY, "\x0a\x02\x08\x01"), STATUS_DENIED); /* the totals */
}
