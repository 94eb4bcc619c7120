# The installed libweir: headers, libweir.a, libweir.so, and files for pkg-config and CMake, which find the rest relative to
# themselves. The components libweir-dev and libweir0 are also Debian packages. docs/decisions/0028-libweir-exports.md.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# weir_client and all of our libraries that it links, directly or not.
set(weir_objects)
set(weir_parts)
set(pending weir_client)
while(pending)
    list(POP_FRONT pending part)
    if(TARGET ${part} AND NOT part IN_LIST weir_parts)
        get_target_property(type ${part} TYPE)
        if(type STREQUAL "STATIC_LIBRARY")
            list(APPEND weir_parts ${part})
            list(APPEND weir_objects $<TARGET_OBJECTS:${part}>)
            get_property(linked TARGET ${part} PROPERTY LINK_LIBRARIES)
            list(APPEND pending ${linked})
        endif()
    endif()
endwhile()

# One object in which only the API is global. The pattern excludes protobuf-c's weir__message__pack().
add_custom_command(OUTPUT libweir.o
    COMMAND ${CMAKE_LINKER} -r -o libweir.o ${weir_objects}
    COMMAND ${CMAKE_OBJCOPY} --wildcard "--keep-global-symbol=weir_[a-z]*" libweir.o
    DEPENDS ${weir_parts} COMMAND_EXPAND_LISTS VERBATIM)
add_library(weir_package STATIC libweir.o)
add_library(weir_shared SHARED libweir.o)
add_dependencies(weir_shared weir_package) # with Make, both would otherwise build the object at once
set_target_properties(weir_package weir_shared PROPERTIES OUTPUT_NAME weir LINKER_LANGUAGE C
    ARCHIVE_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
# The API only grows. So the soname does not follow the version, and find_package() accepts any later release.
set_target_properties(weir_shared PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0)
target_link_libraries(weir_shared PRIVATE
    PkgConfig::UV PkgConfig::PROTOBUF_C PkgConfig::OPENSSL PkgConfig::ZSTD PkgConfig::LZ4 Threads::Threads m)
if(NOT SANITIZE) # Clang links a sanitizer's runtime into programs only
    target_link_options(weir_shared PRIVATE -Wl,-z,defs)
endif()

set(WEIR_REQUIRES "libuv >= 1.44, libprotobuf-c >= 1.4, openssl >= 3.0, libzstd >= 1.5, liblz4 >= 1.9")
file(RELATIVE_PATH WEIR_PC_PREFIX /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
string(REGEX REPLACE "/$" "" WEIR_PC_PREFIX "${WEIR_PC_PREFIX}")
foreach(module IN ITEMS weir weir-shared)
    configure_file(${CMAKE_CURRENT_SOURCE_DIR}/${module}.pc.in ${CMAKE_BINARY_DIR}/lib/${module}.pc @ONLY)
    install(FILES ${CMAKE_BINARY_DIR}/lib/${module}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT libweir-dev)
endforeach()
configure_package_config_file(${CMAKE_CURRENT_SOURCE_DIR}/weirConfig.cmake.in
    ${CMAKE_BINARY_DIR}/lib/weirConfig.cmake INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/weir
    PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
write_basic_package_version_file(${CMAKE_BINARY_DIR}/lib/weirConfigVersion.cmake COMPATIBILITY AnyNewerVersion)

install(TARGETS weir_package ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT libweir-dev)
install(TARGETS weir_shared LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT libweir0 NAMELINK_COMPONENT libweir-dev)
install(DIRECTORY include/weir DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libweir-dev)
install(FILES ${CMAKE_BINARY_DIR}/lib/weirConfig.cmake ${CMAKE_BINARY_DIR}/lib/weirConfigVersion.cmake
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/weir COMPONENT libweir-dev)
