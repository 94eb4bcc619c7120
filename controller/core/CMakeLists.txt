# The pure cores: no I/O, clock or threads.
foreach(folder IN ITEMS balance coordinator election lag lease moves scaling site)
    add_subdirectory(${folder})
endforeach()
weir_library(controller_core SOURCES fitness.c liveness.c placement.c queue_layout.c rejoin.c reshard.c team_rate.c zone.c LINK base)
