# -DSANITIZE=address,undefined or thread: everything, libraries of ours included, is built with it.
set(SANITIZE "" CACHE STRING "A -fsanitize= list")
if(SANITIZE)
    add_compile_options(-fsanitize=${SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${SANITIZE})
endif()
option(WEIR_FUZZ "Count what code is reached, for libFuzzer: clang only" OFF)
if(WEIR_FUZZ)
    # AddressSanitizer sees those two itself, and a fifth of the time goes into compiling their checks.
    add_compile_options(-fsanitize=fuzzer-no-link -fno-sanitize=null,object-size)
endif()
if(SANITIZE AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
    # What the instrumentation hides from gcc's flow analysis it reports as a fault; the plain builds
    # keep these warnings.
    add_compile_options(-Wno-restrict -Wno-maybe-uninitialized -Wno-format-truncation -Wno-stringop-overflow)
    # The system's runtime libraries may be those of an older GCC.
    add_link_options(-static-libasan -static-libubsan -static-libtsan)
endif()
