# Programs on top of libweir.
foreach(folder IN ITEMS analytics delivery cli)
    add_subdirectory(${folder})
endforeach()
