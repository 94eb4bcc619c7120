weir_require(ZLIB zlib)
weir_library(broker_gateway SOURCES services.c invocation.c answer.c ask.c forward.c verify.c
    LINK proto_route iam_rights http aws proto_net proto_schema proto_rpc PkgConfig::OPENSSL PkgConfig::ZLIB)

foreach(service IN ITEMS kinesis firehose dynamodb cloudwatch)
    add_subdirectory(${service})
endforeach()
