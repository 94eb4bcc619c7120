# weir-model searches every state of a shard within small bounds, with the real cores of replication
# and elections. weir-model-mutants is the same program with every rule that can be taken out
# (base/mutant.h): --mutant N takes rule N out.
function(weir_model target)
    weir_program(${target}
        SOURCES main.c state.c shell.c messages.c holes.c clients.c checks.c controllers.c actions.c
            ${BROKER_REPLICA_SOURCES} ${ELECTION_SOURCES}
            ${CMAKE_SOURCE_DIR}/broker/stream/shard/producer_table.c
            ${CMAKE_SOURCE_DIR}/broker/stream/shard/producer_snapshot.c
            ${CMAKE_SOURCE_DIR}/broker/stream/shard/token_table.c
        LINK proto_wire base)
endfunction()

weir_model(weir_model)
set_target_properties(weir_model PROPERTIES OUTPUT_NAME weir-model)

weir_model(weir_model_mutants)
target_compile_definitions(weir_model_mutants PRIVATE WEIR_MUTANTS)
set_target_properties(weir_model_mutants PROPERTIES
    OUTPUT_NAME weir-model-mutants
    EXCLUDE_FROM_ALL TRUE
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
