# Programs on top of libweir.
foreach(folder IN ITEMS worker registry rejected analytics topics delivery archivist status cli console)
    add_subdirectory(${folder})
endforeach()
