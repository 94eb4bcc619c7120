weir_require(NGHTTP2 libnghttp2>=1.52)
add_executable(weir_bench_load main.c connection.c consumer.c contents.c latency.c producer.c
    kafka.c kinesis.c kinesis_body.c kinesis_fan_out.c nats.c rabbitmq.c reference.c weir.c)
target_link_libraries(weir_bench_load PRIVATE aws proto_schema proto_wire PkgConfig::LZ4 PkgConfig::NGHTTP2 warnings)

add_executable(weir_bench_floor floor.c)
target_link_libraries(weir_bench_floor PRIVATE base warnings)

add_executable(weir_bench_reference reference_log.c)
target_link_libraries(weir_bench_reference PRIVATE base PkgConfig::URING warnings)

add_executable(weir_bench_library library.c latency.c)
target_link_libraries(weir_bench_library PRIVATE weir_client warnings)
