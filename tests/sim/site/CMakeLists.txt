# The site's real core with its mutants, under the real commands. Its symbols take the place of the library's.
weir_program(weir_standby_sim
    SOURCES main.c machines.c work.c ${CMAKE_SOURCE_DIR}/tests/support/site_rig.c
            ${CMAKE_SOURCE_DIR}/controller/core/site/fence.c
            ${CMAKE_SOURCE_DIR}/controller/core/site/site.c ${CMAKE_SOURCE_DIR}/controller/core/site/start.c
    LINK controller_state_command)
target_compile_definitions(weir_standby_sim PRIVATE WEIR_MUTANTS)
target_link_options(weir_standby_sim PRIVATE -Wl,--wrap=db_event)
set_target_properties(weir_standby_sim PROPERTIES OUTPUT_NAME weir-standby-sim)

if(NOT SANITIZE STREQUAL thread) # it has one
    add_test(NAME sim/standbys COMMAND weir_standby_sim --count 100)
    add_test(NAME sim/standbys_mutants COMMAND weir_standby_sim --count 100 --mutants)
endif()
