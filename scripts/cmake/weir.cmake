# Under a sanitizer optimising takes longer than a test's run of most code. Not of these libraries.
set(weir_busy_libraries
    base proto_.* kafka_batch http aws iam dynamodb analytics_.* sql_.* broker_storage_journal broker_storage_log broker_replica broker_stream_shard
    controller_core_balance controller_state_command controller_state_db controller_core_election controller_core_lease controller_core
    controller_raft.* controller_state_watch)

# weir_matches(OUT NAME PATTERN...): whether one of the regular expressions matches the whole name.
function(weir_matches out name)
    list(JOIN ARGN "|" any)
    set(${out} FALSE PARENT_SCOPE)
    if(name MATCHES "^(${any})$")
        set(${out} TRUE PARENT_SCOPE)
    endif()
endfunction()

# weir_require_matches(LIST NAME...): fails if a pattern in the variable LIST matches none of the names, as after a move.
function(weir_require_matches list)
    foreach(pattern IN LISTS ${list})
        set(names ${ARGN})
        list(FILTER names INCLUDE REGEX "^(${pattern})$")
        if(NOT names)
            message(FATAL_ERROR "${list} names ${pattern}, which matches nothing")
        endif()
    endforeach()
endfunction()

function(weir_check_busy_libraries)
    get_property(libraries GLOBAL PROPERTY weir_libraries)
    weir_require_matches(weir_busy_libraries ${libraries})
endfunction()
if(NOT WEIR_CLIENT_ONLY)
    cmake_language(DEFER CALL weir_check_busy_libraries) # when all folders have been read
endif()

# weir_library(NAME SOURCES a.c b.c [LINK x y]): one folder, one static library, includes from the root.
function(weir_library name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR})
    target_link_libraries(${name} PUBLIC ${ARG_LINK} PRIVATE warnings)
    set_property(GLOBAL APPEND PROPERTY weir_libraries ${name})
    set_property(GLOBAL APPEND PROPERTY weir_unity_targets ${name})
    weir_matches(busy ${name} ${weir_busy_libraries})
    if(SANITIZE AND NOT busy)
        target_compile_options(${name} PRIVATE -O0)
    endif()
endfunction()

function(weir_program name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(${name} PRIVATE ${ARG_LINK} warnings)
    set_property(GLOBAL APPEND PROPERTY weir_unity_targets ${name})
endfunction()
