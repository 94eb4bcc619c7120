# Libraries that several programs share.
foreach(folder IN ITEMS gzip setting kafka_batch kafka_topic record serde usage http process aws dynamodb iam access delivery objects oidc function topics sql analytics archive archive_file identity risk team flow)
    add_subdirectory(${folder})
endforeach()
