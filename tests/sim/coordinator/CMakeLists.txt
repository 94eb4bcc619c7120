# The real coordinator of Kafka's groups and its commands, with all their mutants.
weir_program(weir_coordinator_sim
    SOURCES main.c clients.c controller.c checks.c ${COORDINATOR_SOURCES}
            ${CMAKE_SOURCE_DIR}/controller/state/command/kafka_groups.c
    LINK controller_state_command)
target_compile_definitions(weir_coordinator_sim PRIVATE WEIR_MUTANTS)
set_target_properties(weir_coordinator_sim PROPERTIES OUTPUT_NAME weir-coordinator-sim)

if(NOT SANITIZE STREQUAL thread) # it has one
    add_test(NAME sim/kafka_groups COMMAND weir_coordinator_sim --from 1 --count 20)
endif()
