include(scripts/cmake/version.cmake)
cmake_minimum_required(VERSION 4.4)
option(WEIR_CLIENT_ONLY "Build only libweir, which needs fewer libraries" OFF)
option(WEIR_CONSOLE "Build the web console, which needs esbuild and JavaScript libraries" ON)
include(scripts/cmake/missing.cmake)
include(scripts/cmake/compiler.cmake)

project(weir VERSION 2.0.0 DESCRIPTION "A distributed stream store" LANGUAGES C)
weir_check_compiler()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/scripts/cmake)

set(WEIR_TESTS AUTO CACHE STRING "Build the tests: ON, OFF, or AUTO (when CMocka is here)")
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()

include(ccache)
include(unity)
include(sanitizers)
include(warnings)
include(dependencies)
include(protobuf_c)
include(weir)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME libweir-dev) # scripts/cmake/packaging.cmake says what goes where

enable_testing()

# The folders of broker/gateway that are AWS services.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS lib/aws/services.def)
file(STRINGS lib/aws/services.def weir_services REGEX "^SERVICE\\(")
list(TRANSFORM weir_services REPLACE "^SERVICE\\([A-Z0-9_]+, *([a-z0-9_]+),.*" "\\1")

add_subdirectory(base)
add_subdirectory(proto)
add_subdirectory(client)
if(WEIR_CLIENT_ONLY)
    include(wheel)
    return()
endif()
add_subdirectory(lib)
add_subdirectory(broker)
add_subdirectory(controller)
add_subdirectory(apps)
if(WEIR_BUILD_TESTS)
    add_subdirectory(tests)
endif()

include(packaging)
include(wheel)

# All that is installed, without the tests.
add_custom_target(programs DEPENDS ${weir_programs} weir_package weir_shared weir-wordcount weir-logship manuals)
