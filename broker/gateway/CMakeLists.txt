weir_require(ZLIB zlib)
weir_library(broker_gateway
    SOURCES authorize.c compress.c controller_call.c dev.c dev_browser.c dev_reset.c dev_status.c dispatch.c forward.c front_call.c gateway.c invocation.c
            leader_call.c messaging.c metrics.c native.c operation.c permission.c request.c response.c targets.c unserved.c verify.c
    LINK access delivery_spec broker_stream_api broker_queue_catalog broker_queue_router broker_stream_route proto_route iam iam_rights http aws proto_codec proto_net proto_schema proto_rpc PkgConfig::OPENSSL PkgConfig::ZLIB)
set_property(SOURCE dev_status.c APPEND PROPERTY COMPILE_DEFINITIONS WEIR_VERSION="${PROJECT_VERSION}")

add_subdirectory(keys)

# Each service is a folder here with the library broker_gateway_FOLDER.
add_library(broker_gateway_services INTERFACE)
foreach(service IN LISTS weir_services)
    add_subdirectory(${service})
    target_link_libraries(broker_gateway_services INTERFACE broker_gateway_${service})
endforeach()
