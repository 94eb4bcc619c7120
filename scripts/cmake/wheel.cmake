# What pip builds and installs, through pyproject.toml: the target `wheel`, and the component of that name.
if(NOT SKBUILD)
    return()
endif()

add_custom_target(wheel DEPENDS weir_python ${weir_programs})
install(TARGETS weir_python LIBRARY DESTINATION weir COMPONENT wheel)
install(FILES LICENSE DESTINATION ${SKBUILD_METADATA_DIR}/licenses COMPONENT wheel)
if(NOT WEIR_CLIENT_ONLY)
    install(TARGETS ${weir_programs} RUNTIME DESTINATION weir/bin COMPONENT wheel)
endif()
