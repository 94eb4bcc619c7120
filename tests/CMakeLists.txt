# It links the hundreds of tests in half of the time.
find_program(LLD ld.lld)
if(LLD)
    add_link_options(-fuse-ld=lld)
endif()
# A fake takes the place of one file of a library. In a unit, that file is linked along with its neighbours, and the fake must win.
if(WEIR_UNITY)
    add_link_options(-Wl,--allow-multiple-definition)
endif()

add_subdirectory(unit)
add_subdirectory(support)
add_subdirectory(library)
add_subdirectory(sim)
if(SANITIZE) # tests/run takes these from the release build; here they are built when named
    set(when_named EXCLUDE_FROM_ALL)
endif()
add_subdirectory(bench ${when_named})
if(NOT SANITIZE STREQUAL thread)
    add_subdirectory(model ${when_named})
    add_subdirectory(crash ${when_named})
    add_subdirectory(fuzz)
endif()

# Process tests compile these themselves. The target gives scripts/lint their compile commands.
add_library(compiled_by_tests OBJECT EXCLUDE_FROM_ALL integration/c/producer_cases.c support/bad_disk.c support/fail_io.c
    support/long_life.c)
target_link_libraries(compiled_by_tests PRIVATE weir_headers)
add_library(sample_service OBJECT EXCLUDE_FROM_ALL compat/sample/sample.c)
target_link_libraries(sample_service PRIVATE broker_gateway warnings)
# Its rules exist only in the copy of the tree that tests/compat/new_service.py makes.
target_compile_definitions(sample_service PRIVATE ACCESS_sample_Ping=ACCESS_NO_RULE ACCESS_sample_Reset=ACCESS_NO_RULE)
