# weir-delivery-sim runs the real core of deliveries in a simulated world. weir-delivery-sim-mutants is
# the same program with every rule that can be taken out (apps/delivery/window/mutant.h): --mutant N.
function(weir_delivery_simulator target)
    weir_program(${target} SOURCES main.c ${CMAKE_SOURCE_DIR}/apps/delivery/window/window.c LINK base)
endfunction()

weir_delivery_simulator(weir_delivery_sim)
set_target_properties(weir_delivery_sim PROPERTIES OUTPUT_NAME weir-delivery-sim)

weir_delivery_simulator(weir_delivery_sim_mutants)
target_compile_definitions(weir_delivery_sim_mutants PRIVATE WEIR_MUTANTS)
set_target_properties(weir_delivery_sim_mutants PROPERTIES
    OUTPUT_NAME weir-delivery-sim-mutants
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

if(SANITIZE STREQUAL thread) # it has none
    return()
endif()
add_test(NAME sim/deliveries COMMAND weir_delivery_sim --count 200)
foreach(mutant RANGE 1 5)
    add_test(NAME sim/deliveries_without_rule_${mutant} COMMAND weir_delivery_sim_mutants --count 50 --mutant ${mutant})
    set_tests_properties(sim/deliveries_without_rule_${mutant} PROPERTIES WILL_FAIL TRUE)
endforeach()
