# Programs on top of libweir.
foreach(folder IN ITEMS analytics delivery status cli)
    add_subdirectory(${folder})
endforeach()
