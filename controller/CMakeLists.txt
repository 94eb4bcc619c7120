foreach(folder IN ITEMS election fitness rejoin lag layout lease liveness moves balance placement zone secret reshard scaling db ring command raft watch
                        backup pipeline context active gateway rpc server)
    add_subdirectory(${folder})
endforeach()
