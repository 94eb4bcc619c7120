weir_library(broker_stream_api
    SOURCES api.c admission.c convert.c expiry.c history.c hot_keys.c ordered.c put.c read.c referral.c reply.c archived.c tell.c look_back.c workers.c subscribe.c resolve.c mark.c tip.c status.c limits.c load.c metrics.c slots.c
        base_read.c compactor.c compactor_job.c compactor_look.c
        delete_records.c fetch.c fetch_read.c link_locate.c link_producers.c links.c locate.c partition_read.c user_records.c
    LINK base kafka_batch lib_kafka_topic broker_stream_compaction proto_wire proto_codec proto_schema proto_net proto_route broker_storage_crypt broker_stream_history broker_stream_quota broker_stream_route broker_stream_shard)
