# cmake --install, and Debian packages: `cmake --build DIR --target programs && (cd DIR && cpack)`.
# What other folders install without naming a component belongs to libweir-dev.
include(GNUInstallDirs)

set(roles controller broker delivery analyst archivist)
if(WEIR_CONSOLE)
    list(APPEND roles console)
endif()
list(TRANSFORM roles PREPEND weir- OUTPUT_VARIABLE servers)
set(weir_programs weir weirctl weir_inspect ${servers})

# A new commit compiles only this object.
add_custom_target(find_commit BYPRODUCTS commit.c VERBATIM
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DOUT=${CMAKE_BINARY_DIR}/commit.c -P ${CMAKE_CURRENT_LIST_DIR}/commit.cmake)
add_library(commit OBJECT ${CMAKE_BINARY_DIR}/commit.c)
add_dependencies(commit find_commit)
target_compile_definitions(weir_inspect PRIVATE WEIR_VERSION="${PROJECT_VERSION}")

# Where the tarball and the wheel have their libraries. Unlike RUNPATH, RPATH also finds the libraries that those need.
foreach(target IN LISTS weir_programs ITEMS weir_shared)
    set_property(TARGET ${target} APPEND PROPERTY INSTALL_RPATH "$ORIGIN/../lib/weir")
    set_target_properties(${target} PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON)
    target_link_options(${target} PRIVATE -Wl,--disable-new-dtags)
endforeach()

# Installs a program and its manual page, whose text comes from --help. A cross build cannot run that, and has no pages.
set(pages)
function(weir_install target page component)
    target_link_libraries(${target} PRIVATE commit)
    install(TARGETS ${target} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ${component})
    if(CMAKE_CROSSCOMPILING)
        return()
    endif()
    get_filename_component(section ${page} LAST_EXT)
    string(SUBSTRING ${section} 1 -1 section)
    set(out ${CMAKE_BINARY_DIR}/man/${page})
    add_custom_command(OUTPUT ${out}
        COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/man
        COMMAND ${CMAKE_SOURCE_DIR}/docs/man/make-page ${CMAKE_SOURCE_DIR}/docs/man/${page}.in $<TARGET_FILE:${target}> ${out}
        DEPENDS ${target} ${CMAKE_SOURCE_DIR}/docs/man/${page}.in ${CMAKE_SOURCE_DIR}/docs/man/make-page
        COMMENT "manual page ${page}")
    set(pages ${pages} ${out} PARENT_SCOPE)
    install(FILES ${out} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} COMPONENT ${component})
endfunction()
weir_install(weir weir.1 weir)
weir_install(weirctl weirctl.1 weir)
weir_install(weir_inspect weir-inspect.8 weir-broker)
foreach(server IN LISTS servers)
    weir_install(${server} ${server}.8 ${server})
endforeach()
add_custom_target(manuals ALL DEPENDS ${pages})

# One completion for all programs: it asks them for their usage.
foreach(program IN ITEMS weir weirctl ${servers})
    set(component ${program})
    if(program STREQUAL "weirctl")
        set(component weir)
    endif()
    install(FILES ${CMAKE_SOURCE_DIR}/deploy/completion/weir.bash RENAME ${program}
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT ${component})
endforeach()
install(FILES deploy/completion/weir.zsh RENAME _weir DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions COMPONENT weir)

# Units and configuration name paths, which are known when it is installed: /etc belongs to the prefix /usr.
foreach(role IN LISTS roles)
    install(CODE "
        set(CMAKE_INSTALL_FULL_BINDIR \${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR})
        set(CMAKE_INSTALL_FULL_SYSCONFDIR \${CMAKE_INSTALL_PREFIX}/etc)
        if(CMAKE_INSTALL_PREFIX STREQUAL \"/usr\")
            set(CMAKE_INSTALL_FULL_SYSCONFDIR /etc)
        endif()
        configure_file(\"${CMAKE_SOURCE_DIR}/deploy/systemd/weir-${role}.service.in\"
            \"${CMAKE_BINARY_DIR}/systemd/weir-${role}.service\" @ONLY)
        file(INSTALL \"${CMAKE_BINARY_DIR}/systemd/weir-${role}.service\"
            DESTINATION \"\${CMAKE_INSTALL_PREFIX}/lib/systemd/system\")
        file(INSTALL \"${CMAKE_SOURCE_DIR}/deploy/systemd/${role}.conf\"
            DESTINATION \"\${CMAKE_INSTALL_FULL_SYSCONFDIR}/weir\")
        " COMPONENT weir-${role})
    # A machine's first start enables all services that no preset names; these are not filled in then.
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/systemd/80-weir-${role}.preset CONTENT "disable weir-${role}.service\n")
    install(FILES ${CMAKE_BINARY_DIR}/systemd/80-weir-${role}.preset DESTINATION lib/systemd/system-preset COMPONENT weir-${role})
endforeach()

foreach(package IN ITEMS weir weir-controller weir-broker weir-delivery weir-analyst weir-archivist libweir0 libweir-dev)
    install(FILES ${CMAKE_SOURCE_DIR}/deploy/debian/copyright
        DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${package} COMPONENT ${package})
endforeach()

# The licences of what is compiled into the console. They are outside doc/, which minimal systems delete.
if(WEIR_CONSOLE)
    install(FILES deploy/debian/weir-console/copyright DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/weir-console COMPONENT weir-console)
    foreach(package IN ITEMS node-react node-chart.js libjs-codemirror fonts-inter-variable)
        file(REAL_PATH /usr/share/doc/${package}/copyright licence)
        install(FILES ${licence} RENAME ${package} DESTINATION ${CMAKE_INSTALL_DATADIR}/weir-console/licenses COMPONENT weir-console
            OPTIONAL) # other distributions keep them elsewhere
    endforeach()
endif()

# Not under doc/: minimal systems delete that directory, and Prometheus loads the rules from here.
install(FILES deploy/monitoring/rules/weir.yaml RENAME alerts.yaml DESTINATION ${CMAKE_INSTALL_DATADIR}/weir COMPONENT weir)
install(FILES deploy/monitoring/grafana/dashboards/weir.json RENAME dashboard.json DESTINATION ${CMAKE_INSTALL_DATADIR}/weir COMPONENT weir)
install(FILES README.md CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/weir COMPONENT weir)
# The manual as a site, which the console serves. It needs mkdocs-material, so only scripts/packages and the tests ask for it.
add_custom_target(site COMMAND ${CMAKE_SOURCE_DIR}/scripts/manual ${CMAKE_BINARY_DIR}/share/weir/manual COMMENT "the manual's site")
install(DIRECTORY ${CMAKE_BINARY_DIR}/share/weir/manual DESTINATION ${CMAKE_INSTALL_DATADIR}/weir COMPONENT weir OPTIONAL)
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/weir COMPONENT weir PATTERN man EXCLUDE)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME weir)
set(CPACK_PACKAGE_VENDOR "Weir")
set(CPACK_PACKAGE_CONTACT "Weir maintainers <maintainers@weir.invalid>")
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_DIRECTORY ${CMAKE_BINARY_DIR}/packages)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL weir ${servers} libweir0 libweir-dev)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)

function(weir_package name summary)
    cmake_parse_arguments(ARG "" "DEPENDS;RECOMMENDS;SUGGESTS;SECTION" "TEXT" ${ARGN})
    string(TOUPPER ${name} upper)
    string(JOIN " " text ${ARG_TEXT})
    set(CPACK_COMPONENT_${upper}_GROUP ${name} PARENT_SCOPE)
    set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${name} PARENT_SCOPE)
    set(CPACK_DEBIAN_${upper}_DESCRIPTION "${summary}\n ${text}" PARENT_SCOPE)
    set(CPACK_COMPONENT_${upper}_DESCRIPTION "${summary}\n ${text}" PARENT_SCOPE)
    foreach(field IN ITEMS DEPENDS RECOMMENDS SUGGESTS SECTION)
        if(ARG_${field})
            set(CPACK_DEBIAN_${upper}_PACKAGE_${field} "${ARG_${field}}" PARENT_SCOPE)
        endif()
    endforeach()
    if(EXISTS ${CMAKE_SOURCE_DIR}/deploy/debian/${name}/postinst)
        set(CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_STRICT_PERMISSION ON PARENT_SCOPE)
        set(CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA
            "${CMAKE_SOURCE_DIR}/deploy/debian/${name}/postinst;${CMAKE_SOURCE_DIR}/deploy/debian/${name}/prerm;${CMAKE_SOURCE_DIR}/deploy/debian/${name}/postrm;${CMAKE_SOURCE_DIR}/deploy/debian/${name}/conffiles"
            PARENT_SCOPE)
    endif()
endfunction()

weir_package(weir "distributed stream store: the programs weir and weirctl"
    RECOMMENDS "weir-controller, weir-broker, weir-delivery, weir-analyst, weir-console, libcurl4" SUGGESTS "weir-archivist, bash-completion"
    TEXT "Puts records into the streams of a Weir cluster, reads them, inspects and operates clusters."
         "Includes the manual, alert rules and a dashboard. 'weir dev' needs the recommended packages.")
weir_package(weir-controller "distributed stream store: the controller"
    DEPENDS "passwd, libraft0 (>= 0.22), libraft0 (<< 0.23)" SUGGESTS "weir"
    TEXT "Keeps a Weir cluster's metadata, watches its brokers and elects leaders of shards. A cluster has three or five.")
weir_package(weir-broker "distributed stream store: the broker"
    DEPENDS "passwd" SUGGESTS "weir"
    TEXT "Stores and replicates the records of a Weir cluster, and serves native and Kinesis clients.")
weir_package(weir-delivery "distributed stream store: delivery of streams"
    DEPENDS "passwd, tzdata" SUGGESTS "weir"
    TEXT "Writes the streams of a Weir cluster into folders, S3-compatible stores, databases, search and HTTP services.")
weir_package(weir-analyst "distributed stream store: SQL on streams"
    DEPENDS "passwd, tzdata" SUGGESTS "weir"
    TEXT "Runs SQL applications on the streams of a Weir cluster, and stores each row of their results once.")
weir_package(weir-archivist "distributed stream store: the archive"
    DEPENDS "passwd" SUGGESTS "weir"
    TEXT "Copies the streams and metadata of a Weir cluster to an object store, for long retention and for the restore of a lost cluster.")
weir_package(weir-console "distributed stream store: the web console"
    DEPENDS "passwd, tzdata, weir (= ${PROJECT_VERSION})"
    TEXT "Shows the health, streams, records, consumers and deliveries of a Weir cluster in a browser, with each user's own permissions.")
weir_package(libweir0 "distributed stream store: the shared C client library" SECTION libs
    TEXT "The runtime library for programs that link libweir dynamically.")
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON) # and with it the calls of ldconfig
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
weir_package(libweir-dev "distributed stream store: the C client library" SECTION libdevel
    DEPENDS "libweir0 (= ${PROJECT_VERSION}), libuv1-dev, libprotobuf-c-dev, libssl-dev, libzstd-dev, liblz4-dev"
    SUGGESTS "pkg-config, cmake"
    TEXT "Headers and library for programs that put and read records of a Weir cluster.")
include(CPack)
