# Chooses the compiler if the user has not: the first one that is new enough. Under pip, CC is the one that built Python.
if(NOT CMAKE_C_COMPILER AND (SKBUILD OR "$ENV{CC}" STREQUAL ""))
    execute_process(COMMAND ${CMAKE_SOURCE_DIR}/scripts/find-cc OUTPUT_VARIABLE compiler OUTPUT_STRIP_TRAILING_WHITESPACE)
    if(NOT compiler)
        weir_missing("a C compiler, GCC 16 or Clang 22")
    endif()
    set(ENV{CC} ${compiler})
endif()

# After project(), which identifies it.
function(weir_check_compiler)
    set(minimum_GNU 16)
    set(minimum_Clang 22)
    if(NOT CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL "${minimum_${CMAKE_C_COMPILER_ID}}")
        message(FATAL_ERROR "Weir needs GCC 16, Clang 22 or a later one, and ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_ID} "
            "${CMAKE_C_COMPILER_VERSION}. On Debian 12 or 13, scripts/setup installs GCC 16. A build directory keeps its compiler, "
            "so then delete ${CMAKE_BINARY_DIR}, and configure without CC, or with a newer one in it.")
    endif()
endfunction()
