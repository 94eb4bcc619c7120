#include "tests/unit/broker/queue/router/rig.h"

#include <uv.h>

#include "proto/schema/in_arena.h"
#include "tests/support/test.h"

struct rig rig;

/* Instead of proto/route's. */
const struct route_shard *route_shard(const struct route *route, uint64_t shard)
{
    static const struct route_shard led_here = {.leader_broker = 1, .epoch = 1};
    (void)route;
    (void)shard;
    return &led_here;
}

const Weir__ClusterSettings *route_settings(const struct route *route)
{
    static const Weir__ClusterSettings open = WEIR__CLUSTER_SETTINGS__INIT;
    (void)route;
    return &open;
}

static bool is_cut_off(void *context)
{
    (void)context;
    return false;
}

static void serve(void *context, struct session_call *call)
{
    static const ProtobufCMessageDescriptor *const descriptors[] = {
        &weir__queue_send__descriptor,   &weir__queue_receive__descriptor,
        &weir__queue_settle__descriptor, &weir__queue_look__descriptor,
        &weir__queue_order__descriptor,  &weir__queue_wait__descriptor};
    (void)context;
    void *request =
        protobuf_c_message_unpack(descriptors[call->method - RPC_LEDGER_SEND], IN_ARENA(&rig.arena),
                                  call->body.size, call->body.data);
    assert_true(rig.call_count < RIG_CALLS);
    rig.calls[rig.call_count++] = (struct rig_call){
        .call = call, .request = request, .part = ((Weir__QueueWait *)request)->target->part};
}

static const Weir__QueueRow *find_row(void *context, uint64_t queue)
{
    (void)context;
    return queue == QUEUE && !rig.is_deleted ? &rig.row : NULL;
}

void rig_add_layout(size_t parts)
{
    Weir__QueueLayout *layout = arena_take(&rig.arena, sizeof(*layout));
    layout->number = (uint32_t)rig.row.n_layouts;
    layout->parts = arena_take(&rig.arena, RIG_PARTS * sizeof(Weir__QueuePart *));
    for (; layout->n_parts < parts; layout->n_parts++) {
        Weir__QueuePart *part = arena_take(&rig.arena, sizeof(*part));
        part->id = 10 * rig.row.n_layouts + layout->n_parts + 1;
        layout->parts[layout->n_parts] = part;
    }
    rig.row.layouts[rig.row.n_layouts++] = layout;
    rig.row.version++;
    front_on_row_changed(rig.front, QUEUE);
}

static const struct route_exit *find_exit(void *context, uint64_t shard, uint32_t id)
{
    static struct route_exit exit = {.serve = serve};
    (void)shard;
    (void)id;
    exit.context = context;
    exit.loop = rig.loop;
    return &exit;
}

int rig_setup(void **state)
{
    (void)state;
    rig = (struct rig){
        .loop = net_loop_new(NULL),
        .row = {.id = QUEUE, .settings = &rig.settings},
        .settings = {.max_message_bytes = 1024, .visibility_s = 30, .delay_max_s = 900}};
    rig.row.layouts = arena_take(&rig.arena, RIG_LAYOUTS * sizeof(Weir__QueueLayout *));
    router_init(&rig.router,
                &(struct router_options){
                    .loop = rig.loop, .broker = 1, .cut_off = is_cut_off, .find_exit = find_exit});
    rig.front = front_new(&(struct front_options){.router = &rig.router, .find_row = find_row});
    rig_add_layout(1);
    return 0;
}

int rig_teardown(void **state)
{
    (void)state;
    front_close(rig.front);
    router_close(&rig.router);
    while (rig.call_count > 0) {
        rig_reject(STATUS_CLOSING);
    }
    net_loop_free(rig.loop);
    front_free(rig.front);
    arena_release(&rig.arena);
    return 0;
}

void rig_turn(void)
{
    (void)uv_run(net_loop_uv(rig.loop), UV_RUN_NOWAIT);
}

static void on_done(struct front_call *call, ProtobufCMessage *reply, const struct error *error)
{
    struct rig_client *client = CONTAINER_OF(call, struct rig_client, call);
    assert_false(client->is_done);
    client->is_done = true;
    client->reply = reply;
    client->status = reply != NULL ? STATUS_OK : error->status;
}

static enum status authorize(struct front_call *call, const Weir__QueueRow *row, const char *label,
                             struct error *error)
{
    enum status status = label == NULL ? rig.request_verdict : rig.key_verdict;
    (void)call;
    (void)row;
    return status == STATUS_OK ? status : error_set(error, status, "denied");
}

struct rig_client *rig_start(enum rpc_method method, ProtobufCMessage *request)
{
    static char sender[] = "app";
    struct rig_client *client = arena_take(&rig.arena, sizeof(*client));
    uint8_t *packed = arena_take(&rig.arena, protobuf_c_message_get_packed_size(request) + 1);
    size_t size = protobuf_c_message_pack(request, packed);
    client->call = (struct front_call){.method = method,
                                       .queue = QUEUE,
                                       .request = protobuf_c_message_unpack(
                                           request->descriptor, IN_ARENA(&rig.arena), size, packed),
                                       .arena = &rig.arena,
                                       .native_sender = sender,
                                       .is_transfer = rig.sends_transfers,
                                       .authorize = authorize,
                                       .allowed_key = "",
                                       .done = on_done};
    front_start(rig.front, &client->call);
    rig_turn();
    return client;
}

static struct session_call *pop_call(void)
{
    struct session_call *call = rig.calls[0].call;
    assert_true(rig.call_count > 0);
    memmove(rig.calls, rig.calls + 1, --rig.call_count * sizeof(rig.calls[0]));
    return call;
}

void rig_reply(const ProtobufCMessage *reply)
{
    router_reply(pop_call(), reply);
    rig_turn();
}

void rig_reject(enum status status)
{
    session_reply_error(pop_call(), status, NULL, "rejected");
    rig_turn();
}

void *rig_expect(enum rpc_method method, uint64_t part)
{
    for (int i = 0; rig.call_count == 0 && i < 1000; i++) {
        uv_sleep(1);
        rig_turn();
    }
    assert_true(rig.call_count > 0);
    assert_int_equal(rig.calls[0].call->method, method);
    assert_int_equal(rig.calls[0].part, part);
    return rig.calls[0].request;
}
