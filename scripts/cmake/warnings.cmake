# Warnings are errors only in development: a user's newer compiler must not stop the build. The preset `release` serves both the
# quickstart and tests/run, so it asks for TESTED.
string(COMPARE EQUAL "${WEIR_TESTS}" ON for_tests)
set(WEIR_WERROR ${for_tests} CACHE STRING "Warnings are errors: ON, OFF, or TESTED (with GCC 16 for Debian 12 or 13 on x86-64)")
cmake_host_system_information(RESULT system QUERY DISTRIB_ID DISTRIB_VERSION_ID)
set(werror)
if(WEIR_WERROR AND (NOT WEIR_WERROR STREQUAL "TESTED" OR
        "${system} ${CMAKE_SYSTEM_PROCESSOR} ${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}" MATCHES "^debian;1[23] x86_64 GNU 16\\."))
    set(werror -Werror)
endif()

# Our own code links `warnings`; generated code does not.
add_library(warnings INTERFACE)
target_compile_options(warnings INTERFACE
    -Wall -Wextra -Wpedantic ${werror} -Wshadow -Wconversion -Wsign-conversion
    -Wstrict-prototypes -Wmissing-prototypes -Wold-style-definition -Wundef -Wvla
    -Wwrite-strings -Wpointer-arith -Wformat=2 -Wimplicit-fallthrough
    -Wswitch-enum -Wdate-time
    # Clang would also find the casts inside the macros that protobuf-c generates.
    $<$<C_COMPILER_ID:GNU>:-Wcast-qual -Wlogical-op -Wduplicated-cond -Wduplicated-branches>
    $<$<C_COMPILER_ID:Clang>:-Wunreachable-code-aggressive>
    # Constants are enumerators here, and in C those are ints.
    $<$<C_COMPILER_ID:Clang>:-Wno-enum-float-conversion>)

# Hardening, and what libuv's casts expect.
add_compile_options(-fno-strict-aliasing -fstack-protector-strong -fstack-clash-protection)
# Control-flow protection has a different option on each processor, and compilers reject the others.
string(TOLOWER "${CMAKE_SYSTEM_PROCESSOR}" processor)
if(processor MATCHES "^(x86_64|amd64|i[3-6]86)$")
    add_compile_options(-fcf-protection)
elseif(processor MATCHES "^(aarch64|arm64)$")
    add_compile_options(-mbranch-protection=standard)
endif()
add_compile_definitions(_GNU_SOURCE)
if(NOT SANITIZE AND CMAKE_BUILD_TYPE MATCHES "Rel")
    add_compile_definitions(_FORTIFY_SOURCE=2)
endif()
add_link_options(-Wl,-z,relro,-z,now)
add_compile_options(-fno-plt) # all is bound at the start, so calls need no stubs

# CHECK stays on in every build; so does assert() in the libraries' headers.
string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_RELWITHDEBINFO "${CMAKE_C_FLAGS_RELWITHDEBINFO}")
string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_RELEASE "${CMAKE_C_FLAGS_RELEASE}")
