/* What brokers tell the active controller again and again has a fixed size, whatever they hold
 * (docs/operating/failures.md): at its largest it stays below 4 KiB. */

#include "proto/schema/balance.pb-c.h"
#include "proto/schema/control.pb-c.h"
#include "tests/support/test.h"

enum { STATUS_BYTES_MAX = 4096, BROKERS = 255, SHARDS = 64 /* as broker/server/loads.h has it */ };

/* Every number is as large as it can be; lists have what the test put there. */
static void fill(ProtobufCMessage *message)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        void *at = (char *)message + field->offset;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            continue;
        }
        if (field->type == PROTOBUF_C_TYPE_UINT64 || field->type == PROTOBUF_C_TYPE_SINT64) {
            *(uint64_t *)at = UINT64_MAX >> 1;
        } else if (field->type == PROTOBUF_C_TYPE_UINT32) {
            *(uint32_t *)at = UINT32_MAX;
        }
    }
}

TEST(a_beat_is_short)
{
    uint32_t brokers[BROKERS];
    for (uint32_t i = 0; i < BROKERS; i++) {
        brokers[i] = 1000 + i;
    }
    Weir__BrokerBeat beat = WEIR__BROKER_BEAT__INIT;
    fill(&beat.base);
    beat.n_reachable = beat.n_reset = BROKERS;
    beat.reachable = beat.reset = brokers;
    assert_in_range(weir__broker_beat__get_packed_size(&beat), 1, STATUS_BYTES_MAX);
}

TEST(a_load_is_short)
{
    Weir__Traffic traffic = WEIR__TRAFFIC__INIT;
    for (unsigned i = 0; i < traffic.base.descriptor->n_fields; i++) { /* a gigabyte a second */
        const ProtobufCFieldDescriptor *field = &traffic.base.descriptor->fields[i];
        void *at = (char *)&traffic + field->offset;
        if (field->type == PROTOBUF_C_TYPE_UINT64) {
            *(uint64_t *)at = UINT32_C(1) << 30;
        } else {
            *(uint32_t *)at = UINT32_C(1) << 30;
        }
    }
    Weir__LoadedShard shard[SHARDS], *shards[SHARDS];
    for (uint32_t i = 0; i < SHARDS; i++) {
        weir__loaded_shard__init(&shard[i]);
        shard[i].shard = UINT64_C(100000) << 32 | 100000;
        shard[i].traffic = &traffic;
        shard[i].log_bytes = UINT64_C(1) << 40;
        shard[i].missing = 1000;
        shards[i] = &shard[i];
    }
    Weir__BrokerLoad load = WEIR__BROKER_LOAD__INIT;
    load.boot = load.led_bytes = UINT64_C(1) << 48;
    load.traffic = &traffic;
    load.leaders = 100000;
    load.n_shards = SHARDS;
    load.shards = shards;
    assert_in_range(weir__broker_load__get_packed_size(&load), 1, STATUS_BYTES_MAX);
}
