# The real map of a Kafka partition's chain and the verdicts on its producers, with all their mutants.
weir_program(weir_chain_sim
    SOURCES main.c clients.c cluster.c ${CMAKE_SOURCE_DIR}/proto/route/kafka_chain.c
            ${CMAKE_SOURCE_DIR}/broker/stream/shard/producer_chain.c
    LINK broker_stream_shard controller_core proto_route)
target_compile_definitions(weir_chain_sim PRIVATE WEIR_MUTANTS)
set_target_properties(weir_chain_sim PROPERTIES OUTPUT_NAME weir-chain-sim)

if(NOT SANITIZE STREQUAL thread) # it has one
    add_test(NAME sim/kafka_splits COMMAND weir_chain_sim --count 50)
    add_test(NAME sim/kafka_splits_mutants COMMAND weir_chain_sim --count 50 --mutants)
endif()
