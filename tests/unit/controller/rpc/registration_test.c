#include "tests/unit/controller/rpc/rig.h"

#include "controller/context/context.h"
#include "proto/schema/control.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "tests/support/test.h"

TEST_IN(rig_setup, rig_teardown, a_broker_registers_only_as_itself)
{
    struct rig *rig = *state;
    rig_broker_connect(rig, 1, 10);
    uint8_t disk[16] = {1};
    char zone[] = "a", host[] = "h";
    Weir__Address address;
    weir__address__init(&address);
    address.host = host;
    address.port = 1;
    Weir__RegisterBroker message;
    weir__register_broker__init(&message);
    message.broker = 2;
    message.boot = 10;
    message.disk = (ProtobufCBinaryData){.data = disk, .len = 16};
    message.zone = zone;
    message.address = &address;
    struct session *session = rig->broker[1].session;
    assert_int_equal(rig_call_on(rig, session, RPC_REGISTER_BROKER, &message.base),
                     STATUS_WRONG_IDENTITY);
    message.broker = 1;
    message.boot = 11;
    assert_int_equal(rig_call_on(rig, session, RPC_REGISTER_BROKER, &message.base),
                     STATUS_WRONG_IDENTITY);
    assert_string_equal(rig->reply.text,
                        "broker-1 with boot 10 registers as broker-1 with boot 11");
}

TEST_IN(rig_setup, rig_teardown, a_registration_is_applied_before_its_response)
{
    struct rig *rig = *state;
    for (uint32_t id = 1; id <= RIG_BROKERS; id++) {
        rig_broker_connect(rig, id, 10);
        uint64_t before = db_meta(rig->controller->db)->version;
        assert_int_equal(rig_broker_register(rig, id), STATUS_OK);
        assert_non_null(watch_broker(rig->controller->watch, id));
        /* The command may be applied while an early response is on its way. The response itself
         * tells what was applied when it was sent. */
        Weir__RegisterBrokerReply *reply =
            weir__register_broker_reply__unpack(NULL, rig->reply.size, rig->reply.body);
        assert_non_null(reply);
        assert_true(reply->version > before);
        weir__register_broker_reply__free_unpacked(reply, NULL);
    }
}

static void registered(struct session_request *request, const struct session_reply *reply)
{
    (void)request;
    (void)reply;
}

/* Its registration is on its way into the log when others say that they have lost it as well. */
TEST_IN(rig_setup, rig_teardown, a_broker_that_is_given_up_while_it_comes_back_registers_again)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    rig_broker_close(rig, 2);
    rig_run_ms(rig, 20);
    rig_broker_connect(rig, 2, 10);
    uint8_t disk[16] = {2}, process[16] = {10, 1};
    char zone[] = "b", host[] = "127.0.0.1", state_of_disk[] = "ok";
    Weir__Address address;
    weir__address__init(&address);
    address.host = host;
    address.port = 9002;
    Weir__RegisterBroker message;
    weir__register_broker__init(&message);
    message.broker = 2;
    message.boot = 10;
    message.disk = (ProtobufCBinaryData){.data = disk, .len = sizeof(disk)};
    message.process = (ProtobufCBinaryData){.data = process, .len = sizeof(process)};
    message.zone = zone;
    message.address = &address;
    struct session_request request = {0};
    assert_int_equal(session_call(rig->broker[2].session, RPC_REGISTER_BROKER,
                                  (struct session_payload){.body = &message.base}, 0, &request,
                                  registered),
                     STATUS_OK);
    uint32_t lost = 2;
    Weir__BrokerBeat beat;
    weir__broker_beat__init(&beat);
    beat.boot = 10;
    beat.n_reset = 1;
    beat.reset = &lost;
    beat.disk_state = state_of_disk;
    assert_int_equal(session_send(rig->broker[1].session, RPC_BROKER_BEAT,
                                  (struct session_payload){.body = &beat.base}),
                     STATUS_OK);
    rig_run_ms(rig, 150);
    for (int i = 0; i < 100 && rig_alive(rig) < 3; i++) {
        if (rig->broker[2].session == NULL) {
            uint64_t end = rig_log_end(rig);
            rig_run_ms(rig, 400);
            assert_int_equal(rig_log_end(rig), end); /* its death is not judged again */
            rig_broker_up(rig, 2, 10);
        }
        rig_run_ms(rig, 50);
    }
    assert_int_equal(rig_alive(rig), 3);
}
