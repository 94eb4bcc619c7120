# A toolchain file for the wheels' extension module: this machine's compiler, with the glibc 2.28 and the libraries that
# `scripts/setup --release` installs from conda-forge.
file(REAL_PATH ${CMAKE_CURRENT_LIST_DIR}/../../build/tools/wheels prefix)
file(GLOB sysroot ${prefix}/*-conda-linux-gnu/sysroot)
set(CMAKE_PREFIX_PATH ${prefix})
set(CMAKE_IGNORE_PATH ${prefix}/bin) # its protoc is not the one of the other build

# The compiler does not search lib64. Python's headers include others from /usr/include.
set(CMAKE_C_FLAGS_INIT "--sysroot=${sysroot} -B${sysroot}/usr/lib64 -idirafter /usr/include")
string(APPEND CMAKE_C_FLAGS_INIT " -D_GNU_SOURCE -include ${CMAKE_CURRENT_LIST_DIR}/../../base/old_glibc.h -Werror=implicit-function-declaration")
set(CMAKE_C_STANDARD_LIBRARIES_INIT "-L${sysroot}/lib64 -lpthread -ldl -lrt -lm")
set(CMAKE_SYSTEM_LIBRARY_PATH ${sysroot}/usr/lib64)
