# Compiles through ccache where it is installed. Paths inside the tree are made relative, so all clones of a user share the cache.
# A debugger finds the sources when it starts in the root of the tree.
option(WEIR_CCACHE "Use ccache if it is installed" ON)
find_program(CCACHE ccache)
if(NOT WEIR_CCACHE OR NOT CCACHE OR CMAKE_C_COMPILER_LAUNCHER)
    return()
endif()

# It fails where it cannot write its cache, as for a user without a home directory.
file(CONFIGURE OUTPUT ccache_probe.c CONTENT "int probe;\n")
execute_process(COMMAND ${CCACHE} ${CMAKE_C_COMPILER} -c ccache_probe.c WORKING_DIRECTORY ${CMAKE_BINARY_DIR}
    RESULT_VARIABLE ccache_failed ERROR_VARIABLE ccache_error)
if(ccache_failed)
    message(STATUS "Building without ccache: ${ccache_error}")
    return()
endif()

# In depend mode, a miss does not run the preprocessor twice.
set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_DEPEND=1 ${CCACHE})
add_compile_options(-fdebug-prefix-map=${CMAKE_SOURCE_DIR}=. -fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=)
