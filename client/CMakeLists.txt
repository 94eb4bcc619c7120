# libweir. The pure parts (no I/O, clock or threads) are libraries of their own, and tested alone.
add_library(weir_headers INTERFACE)
target_include_directories(weir_headers INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/include)

add_subdirectory(producer)
add_subdirectory(reader)
add_subdirectory(consumer)
add_subdirectory(cluster)

weir_library(weir_client
    SOURCES handle/handle.c handle/host.c handle/find.c handle/names.c
            producer/producer.c producer/gather.c producer/giveup.c producer/flush.c producer/future.c producer/stats.c
            producer/lane.c producer/marks.c producer/move.c producer/open.c
            reader/reader.c reader/open.c reader/read.c reader/push.c reader/expiry.c reader/health.c reader/block.c reader/details.c reader/fetch.c reader/verify.c
            consumer/open.c consumer/shell.c consumer/sync.c consumer/lease.c consumer/pool.c consumer/pause.c consumer/trouble.c
            consumer/dead_letters.c consumer/delivery.c consumer/position.c consumer/tip.c
            admin/streams.c admin/ask.c admin/kafka_groups.c admin/trim.c admin/apps.c admin/reshard.c admin/describe.c admin/lists.c admin/keys.c admin/key_session.c admin/moves.c admin/balance.c admin/controllers.c admin/limits.c admin/keyring.c admin/rights.c admin/control.c admin/process.c admin/definitions.c admin/events.c admin/queues.c admin/topics.c
            admin/archive.c admin/brokers.c admin/history.c admin/identity.c admin/leader.c admin/progress.c admin/settings.c admin/sns.c admin/space.c admin/message_history.c admin/traffic.c
            queue/call.c queue/held.c queue/inspect.c queue/receive.c queue/results.c queue/send.c queue/sender.c
            queue/settle.c queue/worker.c queue/worker_core.c
    LINK weir_headers client_producer_core client_reader_core client_consumer_core client_cluster)
set_target_properties(weir_client PROPERTIES OUTPUT_NAME weir)
set_source_files_properties(handle/host.c PROPERTIES COMPILE_DEFINITIONS WEIR_VERSION="${PROJECT_VERSION}")

add_subdirectory(examples)
add_subdirectory(python)

include(install.cmake)
