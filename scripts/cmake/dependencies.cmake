# Everything comes from Debian packages: scripts/setup installs them. Nothing is downloaded here.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# weir_require(PREFIX MODULE>=VERSION): as pkg_check_modules(), and says what to do when it is missing.
macro(weir_require prefix module)
    pkg_check_modules(${prefix} IMPORTED_TARGET ${module})
    if(NOT ${prefix}_FOUND)
        message(FATAL_ERROR "${module} is missing. scripts/setup installs everything that a build needs, scripts/setup --tests what tests need, too.")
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

# 0.15, in Debian 12's main suite, commits entries of an earlier term by counting replicas (the Raft
# paper's section 5.4.2 forbids it): acknowledged metadata could be lost. docs/decisions/0001.
# Whose the memory is that raft_step() hands out changes after 0.22, under the same symbols:
# controller/raft/LIBRAFT.md, and tests/unit/controller/raft/memory_test.c, which shows it.
pkg_check_modules(RAFT IMPORTED_TARGET raft>=0.22 raft<0.23)
if(NOT RAFT_FOUND)
    message(FATAL_ERROR
        "libraft 0.22 is required: older releases are not a correct Raft, newer ones hand out memory "
        "by other rules.\n"
        "On Debian 12 it is in bookworm-backports: run scripts/setup, or\n"
        "apt-get install -t bookworm-backports libraft-dev")
endif()

set(WEIR_BUILD_TESTS OFF)
if(WEIR_TESTS STREQUAL "AUTO")
    pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka>=1.1.5)
    set(WEIR_BUILD_TESTS ${CMOCKA_FOUND})
elseif(WEIR_TESTS)
    weir_require(CMOCKA cmocka>=1.1.5)
    set(WEIR_BUILD_TESTS ON)
endif()
