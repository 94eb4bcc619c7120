add_executable(weir_bench_load main.c connection.c consumer.c latency.c producer.c
    kafka.c kinesis.c nats.c rabbitmq.c reference.c weir.c)
target_link_libraries(weir_bench_load PRIVATE aws proto_schema proto_wire warnings)

add_executable(weir_bench_reference reference_log.c)
target_link_libraries(weir_bench_reference PRIVATE base PkgConfig::URING warnings)

add_executable(weir_bench_library library.c latency.c)
target_link_libraries(weir_bench_library PRIVATE weir_client warnings)
