weir_library(broker_gateway_firehose SOURCES firehose.c shapes.c config.c conversion.c endpoints.c iceberg.c processors.c prepare.c describe.c change.c encryption.c put.c redirect.c
    LINK broker_gateway broker_stream_api broker_payload_cache proto_route aws delivery_spec proto_net proto_schema PkgConfig::OPENSSL)
