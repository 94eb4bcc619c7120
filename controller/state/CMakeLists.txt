# The replicated metadata, and the commands that change it.
foreach(folder IN ITEMS db command watch secret)
    add_subdirectory(${folder})
endforeach()
weir_library(controller_state SOURCES grant.c implied.c keyring.c LINK access base controller_state_db proto_schema)
