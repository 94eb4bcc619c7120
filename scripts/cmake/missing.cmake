# weir_missing(WHAT): stops the build. scripts/setup-check names all that is missing, with the command that installs it.
function(weir_missing what)
    set(options --cmake)
    if(WEIR_CLIENT_ONLY)
        list(APPEND options --client)
    elseif(NOT WEIR_CONSOLE)
        list(APPEND options --no-console)
    endif()
    if(WEIR_BUILD_TESTS)
        list(APPEND options --tests)
    endif()
    if(SKBUILD)
        list(APPEND options --python=${Python_EXECUTABLE})
    endif()
    execute_process(COMMAND ${CMAKE_SOURCE_DIR}/scripts/setup-check ${options} OUTPUT_QUIET ERROR_VARIABLE advice)
    string(REPLACE "\n" "\n " advice "\n${advice}") # CMake does not wrap indented lines
    message(FATAL_ERROR "Missing or too old: ${what}.${advice}")
endfunction()

# pip's users may have no compiler, and project() would not say how to get one.
if(SKBUILD AND NOT CMAKE_C_COMPILER)
    string(REGEX MATCH "^[^ ]+" wanted_compiler "$ENV{CC} ") # scikit-build-core sets it to the one that built Python
    find_program(any_compiler NAMES ${wanted_compiler} cc gcc clang NO_CACHE)
    if(NOT any_compiler)
        weir_missing("a C compiler")
    endif()
endif()
