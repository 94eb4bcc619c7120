# Programs on top of libweir.
foreach(folder IN ITEMS analytics delivery status cli console)
    add_subdirectory(${folder})
endforeach()
