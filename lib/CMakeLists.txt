# Libraries that several programs share.
foreach(folder IN ITEMS http process aws dynamodb iam delivery topics analytics)
    add_subdirectory(${folder})
endforeach()
