# Everything comes from Debian packages: scripts/setup installs them. Nothing is downloaded here.
find_package(PkgConfig)
if(NOT PKG_CONFIG_FOUND)
    weir_missing(pkg-config)
endif()
find_package(Threads REQUIRED)

# weir_require(PREFIX MODULE>=VERSION): as pkg_check_modules(), and says what to do when it is missing.
macro(weir_require prefix module)
    pkg_check_modules(${prefix} IMPORTED_TARGET ${module})
    if(NOT ${prefix}_FOUND)
        weir_missing(${module})
    endif()
endmacro()

weir_require(UV libuv>=1.44)
weir_require(PROTOBUF_C libprotobuf-c>=1.4)
weir_require(OPENSSL openssl>=3.0)
weir_require(ZSTD libzstd>=1.5)
weir_require(LZ4 liblz4>=1.9)
if(WEIR_CLIENT_ONLY)
    return()
endif()

weir_require(SQLITE sqlite3>=3.40)
weir_require(URING liburing>=2.3)
weir_require(ISAL libisal>=2.30)

# 0.15, in Debian 12's main suite, commits entries of an earlier term by counting replicas (the Raft
# paper's section 5.4.2 forbids it): acknowledged metadata could be lost. docs/decisions/0001.
# Whose the memory is that raft_step() hands out changes after 0.22, under the same symbols:
# controller/raft/LIBRAFT.md, and tests/unit/controller/raft/memory_test.c, which shows it.
pkg_check_modules(RAFT IMPORTED_TARGET raft>=0.22 raft<0.23)
if(NOT RAFT_FOUND)
    weir_missing("libraft 0.22 (older releases are not a correct Raft, and newer ones hand out memory by other rules)")
endif()

set(WEIR_BUILD_TESTS OFF)
if(WEIR_TESTS STREQUAL "AUTO")
    pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka>=1.1.5)
    set(WEIR_BUILD_TESTS ${CMOCKA_FOUND})
elseif(WEIR_TESTS)
    set(WEIR_BUILD_TESTS ON)
    weir_require(CMOCKA cmocka>=1.1.5)
endif()
