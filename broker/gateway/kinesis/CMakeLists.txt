weir_library(broker_gateway_kinesis
    SOURCES stats.c kinesis.c dispatch.c answer.c control.c stream.c position.c records.c put.c put_answer.c put_entries.c get.c shard_read.c
            subscribe.c describe.c list_shards.c change.c resources.c policy.c consumers.c reshard.c channels.c channel_count.c calls.c
            queues.c queue_records.c rollback.c
    LINK base proto_wire proto_codec proto_schema proto_net proto_route broker_stream_api broker_payload_cache broker_gateway_keys broker_gateway iam iam_rights http aws delivery_spec
         PkgConfig::OPENSSL)
