# Shards, and the native calls on them.
foreach(folder IN ITEMS shard history quota route api)
    add_subdirectory(${folder})
endforeach()
