foreach(folder disk health journal log crypt replica tip kept shard api keys gateway peers controllers repair server)
    add_subdirectory(${folder})
endforeach()
