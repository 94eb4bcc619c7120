# weir-lease-sim runs the real core of consumer leases, with the real commands and database, in a
# simulated world. weir-lease-sim-mutants is the same program with every rule that can be taken out
# (controller/core/lease/mutant.h): --mutant N takes rule N out.
set(LEASE_SIM_SOURCES main.c run.c world.c workers.c checks.c ${LEASE_SOURCES}
    ${CMAKE_SOURCE_DIR}/controller/state/command/leases.c
    ${CMAKE_SOURCE_DIR}/controller/state/command/lease_checkpoint.c)

function(weir_lease_simulator target)
    weir_program(${target} SOURCES ${LEASE_SIM_SOURCES} LINK controller_state_command)
endfunction()

weir_lease_simulator(weir_lease_sim)
set_target_properties(weir_lease_sim PROPERTIES OUTPUT_NAME weir-lease-sim)

weir_lease_simulator(weir_lease_sim_mutants)
target_compile_definitions(weir_lease_sim_mutants PRIVATE WEIR_MUTANTS)
set_target_properties(weir_lease_sim_mutants PROPERTIES
    OUTPUT_NAME weir-lease-sim-mutants
    EXCLUDE_FROM_ALL TRUE
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

if(NOT SANITIZE STREQUAL thread) # it has one
    add_test(NAME sim/leases COMMAND weir_lease_sim --from 1 --count 20)
endif()

add_subdirectory(consumer)
