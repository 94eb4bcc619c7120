# Each folder uses only those before it.
foreach(folder IN ITEMS replica storage stream queue gateway kafka cluster server)
    add_subdirectory(${folder})
endforeach()
