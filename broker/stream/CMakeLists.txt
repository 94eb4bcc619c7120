# Shards, and the native calls on them.
foreach(folder IN ITEMS shard compaction history quota route api)
    add_subdirectory(${folder})
endforeach()
