# Under a sanitizer optimising takes longer than a test's run of most code. Not of these libraries.
set(weir_busy_libraries "^(base|proto_|http|aws|iam$|dynamodb|analytics_|broker_(journal|log|replica|shard)|controller_(balance|command|db|election|lease|placement|raft|watch))")

# weir_library(NAME SOURCES a.c b.c [LINK x y]): one folder, one static library, includes from the root.
function(weir_library name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR})
    target_link_libraries(${name} PUBLIC ${ARG_LINK} PRIVATE warnings)
    if(SANITIZE AND NOT name MATCHES "${weir_busy_libraries}")
        target_compile_options(${name} PRIVATE -O0)
    endif()
endfunction()

function(weir_program name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(${name} PRIVATE ${ARG_LINK} warnings)
endfunction()
