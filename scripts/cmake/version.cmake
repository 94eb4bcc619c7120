# cmake_minimum_required() would not say how to get a newer CMake. scripts/setup-toolchain runs this file too.
if(CMAKE_VERSION VERSION_LESS 4.4)
    message(FATAL_ERROR "Weir needs CMake 4.4 or later, and this is ${CMAKE_VERSION}. On Debian 12 or 13, this installs it:\n"
        " scripts/setup && export PATH=$PWD/build/tools/bin:$PATH\n"
        "Elsewhere, `pip install cmake` does.")
endif()
