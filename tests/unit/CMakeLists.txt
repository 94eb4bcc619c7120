# Every FOLDER/NAME_test.c here is the test unit/FOLDER/NAME. It is linked with the library of that
# folder of the tree (broker/stream/api: broker_stream_api; lib/aws: aws) and with the fixtures, which are the other .c files
# beside it. What differs is said below, for a whole folder or for one test:
#
#   weir_test_needs(FOLDER[/NAME] [ALONE] [LINK libraries] [SOURCES files of tests/ or the tree] [WRAP functions])
#
# With ALONE a test has nothing of its folder's: it brings its own in their place.

set_property(GLOBAL PROPERTY weir_test_paths "")
function(weir_test_needs path)
    cmake_parse_arguments(ARG "ALONE" "" "LINK;SOURCES;WRAP" ${ARGN})
    foreach(what ALONE LINK SOURCES WRAP)
        set_property(GLOBAL PROPERTY "weir_test_${what}_${path}" "${ARG_${what}}")
    endforeach()
    set_property(GLOBAL APPEND PROPERTY weir_test_paths ${path})
endfunction()

# A test's own code runs once: optimising it would take longer than that.
if(SANITIZE)
    add_compile_options(-O0)
else()
    add_compile_options(-Og)
endif()
if(WEIR_FUZZ) # no fuzzer runs this code, and counting what it reaches slows it and its compiler
    add_compile_options(-fno-sanitize=fuzzer-no-link)
endif()

set(certificates unit/proto/net/certs.c)
set(disk support/store_fixture.c support/fake_disk.c)
set(broker_world unit/broker/stream/shard/world.c unit/broker/stream/api/fake_net.c)
set(cluster unit/client/handle/scene.c unit/client/handle/fake_cluster.c unit/client/handle/fake_leases.c support/simulated_clock.c)

weir_test_needs(lib/http LINK http SOURCES ${certificates})
weir_test_needs(lib/team LINK lib_team)
weir_test_needs(lib/setting LINK setting_stream)
weir_test_needs(lib/kafka_topic LINK lib_kafka_topic)
weir_test_needs(lib/objects/responses WRAP exchange_run)
weir_test_needs(apps/delivery/catalog/directory WRAP fsync)
weir_test_needs(base/tables WRAP calloc)
weir_test_needs(base/random WRAP getrandom)
weir_test_needs(proto/net/memory WRAP malloc calloc realloc)
weir_test_needs(proto/schema LINK proto_schema proto_rpc)

weir_test_needs(broker/storage/journal LINK broker_storage_journal SOURCES support/journal_home.c support/fake_disk.c)
weir_test_needs(broker/storage/journal/writer WRAP io_uring_get_probe_ring io_uring_submit)
weir_test_needs(broker/storage/log LINK broker_storage_log SOURCES ${disk} support/store_model.c)
weir_test_needs(broker/storage/disks LINK broker_storage_disks SOURCES ${disk})
weir_test_needs(broker/stream/shard LINK broker_stream_shard broker_storage_disk SOURCES support/fake_disk.c)
weir_test_needs(broker/stream/shard/drop WRAP store_delete_shard)
weir_test_needs(broker/stream/api SOURCES unit/broker/stream/shard/world.c)
weir_test_needs(broker/stream/quota LINK broker_stream_quota controller_core)
weir_test_needs(broker/queue/leader LINK broker_queue_leader broker_stream_api SOURCES ${broker_world})
weir_test_needs(broker/queue/relay LINK base)
weir_test_needs(broker/gateway/kinesis SOURCES ${broker_world} unit/broker/gateway/fake_server.c)
weir_test_needs(broker/gateway LINK broker_gateway_services SOURCES unit/broker/stream/api/fake_net.c)
weir_test_needs(broker/kafka/access/guard ALONE LINK broker_kafka_wire proto_schema PkgConfig::UV SOURCES broker/kafka/access/guard.c)
weir_test_needs(broker/kafka/access/sasl ALONE LINK broker_kafka_sasl)
set_source_files_properties(broker/kafka/wire/wire_test.c PROPERTIES
    COMPILE_DEFINITIONS VECTORS="${CMAKE_CURRENT_SOURCE_DIR}/broker/kafka/wire/vectors.txt")
weir_test_needs(broker/server/health
    WRAP net_now_ms net_tls_end_s peers_figures peers_set_figures peers_take_stall_us store_status)
weir_test_needs(broker/server/judge ALONE LINK access broker_queue_catalog proto_net proto_route SOURCES broker/server/judge.c)
weir_test_needs(broker/queue/core/stored WRAP malloc calloc realloc strndup)
set_source_files_properties(broker/queue/core/stored_test.c PROPERTIES
    COMPILE_DEFINITIONS CORPUS="${CMAKE_SOURCE_DIR}/tests/fuzz/corpus/ledger/")
weir_test_needs(broker/replica/durable WRAP realloc calloc)
weir_test_needs(broker/cluster/peers/assigned ALONE LINK proto_route risk SOURCES broker/cluster/peers/assigned.c)
# The other brokers are the tests' own.
weir_test_needs(broker/cluster/peers/tips ALONE LINK broker_stream_shard proto_route proto_net
    SOURCES unit/broker/stream/shard/world.c broker/cluster/peers/tips.c)
weir_test_needs(broker/cluster/repair LINK broker_stream_shard proto_route proto_net PkgConfig::UV PkgConfig::OPENSSL
    SOURCES unit/broker/stream/shard/world.c)
weir_test_needs(broker/cluster/repair/retention SOURCES broker/cluster/repair/retention.c)
weir_test_needs(broker/cluster/repair/scrub SOURCES broker/cluster/repair/scrub.c broker/cluster/repair/scrub_state.c)

weir_test_needs(controller/state/command LINK controller_state_command SOURCES unit/lib/dynamodb/item.c)
weir_test_needs(controller/state/command/site ALONE LINK controller_state_command SOURCES support/site_rig.c WRAP db_event)
set_source_files_properties(controller/state/command/site_test.c PROPERTIES
    COMPILE_DEFINITIONS RECORDED="${CMAKE_CURRENT_SOURCE_DIR}/controller/state/command/site_1.3.txt")
weir_test_needs(controller/state/db LINK controller_state_command PkgConfig::SQLITE SOURCES unit/controller/state/command/script.c)
weir_test_needs(controller/state/watch LINK controller_state_watch controller_state_command SOURCES unit/controller/state/command/script.c)
weir_test_needs(controller/raft/backup ALONE LINK controller_raft controller_server)
weir_test_needs(controller/core/election/memory WRAP realloc calloc)
weir_test_needs(controller/raft LINK controller_raft PkgConfig::UV PkgConfig::OPENSSL SOURCES ${certificates})
weir_test_needs(controller/gateway/rights_rows ALONE LINK iam_rights SOURCES controller/gateway/rights_rows.c)
weir_test_needs(controller/rpc SOURCES ${certificates} support/simulated_clock.c)
weir_test_needs(controller/rpc/clock WRAP net_wall_ms net_timer_start)
weir_test_needs(controller/rpc/refused WRAP pipeline_submit)
# The Raft node is the test's own.
weir_test_needs(controller/context/pipeline ALONE LINK controller_state_command
    SOURCES controller/context/pipeline.c controller/context/gate.c)

weir_test_needs(apps/archivist/server LINK archivist_cache)
weir_test_needs(lib/record LINK record_search record_file)
weir_test_needs(lib/record/readers LINK record_search sql_task delivery_spec SOURCES support/in_sql.c unit/lib/sql/task/replayed.c)
weir_test_needs(lib/usage LINK usage_prices)
weir_test_needs(lib/sql LINK sql_plan)
weir_test_needs(apps/analytics/definition LINK analytics_streams)
weir_test_needs(lib/sql/record LINK sql_plan)
weir_test_needs(lib/sql/task/runs SOURCES unit/apps/analytics/live/queries.c)
weir_test_needs(apps/analytics/server/log LINK analytics_schedule weir_client SOURCES apps/analytics/server/log.c
    WRAP weir_stream_list weir_stream_list_free weir_producer_open weir_reader_open producer_make_strict weir_put_wait)
weir_test_needs(apps/analytics/live/course LINK analytics_live broker_stream_shard)

weir_test_needs(client/producer LINK client_producer_core)
weir_test_needs(client/reader LINK client_reader_core)
weir_test_needs(client/consumer LINK client_consumer_core)
weir_test_needs(client/consumer/trouble LINK weir_client)
weir_test_needs(client/cluster LINK client_bootstrap)
weir_test_needs(client/handle LINK weir_client SOURCES ${certificates} support/simulated_clock.c)
weir_test_needs(client/queue LINK weir_client SOURCES ${cluster} ${certificates})
weir_test_needs(client/admin LINK weir_client SOURCES ${cluster} ${certificates})
foreach(folder IN ITEMS cluster common data)
    weir_test_needs(apps/cli/${folder} LINK client_program)
endforeach()
weir_test_needs(apps/topics/fanout/search ALONE LINK base SOURCES apps/topics/fanout/fanout.c apps/topics/fanout/parked.c
    apps/topics/fanout/spans.c)
set_source_files_properties(${CMAKE_SOURCE_DIR}/apps/topics/fanout/fanout.c PROPERTIES COMPILE_DEFINITIONS WEIR_MUTANTS)
weir_test_needs(apps/delivery/format LINK delivery_format z)
weir_test_needs(apps/delivery/parquet LINK delivery_record)
weir_test_needs(apps/topics/push LINK topics_push http SOURCES ${certificates})
weir_test_needs(apps/delivery/running/lane WRAP weir_lease_shard_number lease_get_memo)
weir_test_needs(apps/delivery/server/reconcile WRAP admin_has_version_9_cached weir_define weir_definitions_free)
weir_test_needs(apps/topics/server/counts WRAP net_now_ms)
weir_test_needs(apps/worker/watch WRAP weir_define weir_definitions_free worker_repeat)
# The core once more, with the rules that the search takes out.
weir_test_needs(apps/delivery/window/search ALONE LINK base SOURCES apps/delivery/window/window.c unit/apps/delivery/window/search.c)
set_source_files_properties(${CMAKE_SOURCE_DIR}/apps/delivery/window/window.c PROPERTIES COMPILE_DEFINITIONS WEIR_MUTANTS)

add_library(test_frame STATIC ${CMAKE_SOURCE_DIR}/tests/support/test.c)
target_include_directories(test_frame PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(test_frame PUBLIC PkgConfig::CMOCKA PRIVATE warnings)

# A fixture is compiled once, however many tests have it.
function(weir_fixture source out)
    file(RELATIVE_PATH name ${CMAKE_SOURCE_DIR} ${source})
    string(MAKE_C_IDENTIFIER "fixture_${name}" name)
    if(NOT TARGET ${name})
        add_library(${name} OBJECT ${source})
        target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
        target_link_libraries(${name} PRIVATE weir_headers proto_schema PkgConfig::CMOCKA PkgConfig::UV PkgConfig::RAFT warnings)
    endif()
    set(${out} $<TARGET_OBJECTS:${name}> PARENT_SCOPE)
endfunction()

# For ThreadSanitizer only tests of what has more than one thread are built.
set(threaded
    apps/cli/.* client/.* lib/http/.* lib/process/.* proto/net/.* broker/stream/api/.* broker/storage/journal/.* broker/storage/log/.*
    broker/stream/shard/shard.* controller/raft/backup controller/raft/node.* controller/raft/store.* controller/rpc/.*
    broker/stream/shard/spill controller/server/.* apps/topics/push/.*)
# One at a time: a link that redials a port which its test has given back would disturb whoever was
# given that port next.
set(listening lib/http/server.* lib/process/.* proto/net/.* controller/raft/node.* controller/rpc/.* client/handle/.*
    apps/topics/push/.*)
# In three parts, each of which ends well within the time limit under a sanitizer.
set(long apps/analytics/live/handover apps/analytics/live/rejected)

function(weir_unit_test path)
    get_filename_component(folder ${path} DIRECTORY)
    string(REPLACE "/" "_" program ${path})
    string(REGEX REPLACE "^(apps|lib)/" "" links ${folder})
    string(REPLACE "/" "_" links ${links})
    file(GLOB sources RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.c)
    list(FILTER sources EXCLUDE REGEX "_test\\.c$")
    set(wraps)
    get_property(alone GLOBAL PROPERTY weir_test_ALONE_${path})
    set(places ${folder} ${path})
    if(alone)
        set(places ${path})
        set(sources)
    endif()
    foreach(at IN LISTS places)
        get_property(more GLOBAL PROPERTY weir_test_LINK_${at})
        if(more)
            set(links ${more})
        endif()
        get_property(more GLOBAL PROPERTY weir_test_SOURCES_${at})
        list(APPEND sources ${more})
        get_property(more GLOBAL PROPERTY weir_test_WRAP_${at})
        list(APPEND wraps ${more})
    endforeach()
    set(objects)
    list(REMOVE_DUPLICATES sources)
    foreach(source IN LISTS sources)
        if(source MATCHES "^(unit|support)/")
            set(source tests/${source})
        endif()
        weir_fixture(${CMAKE_SOURCE_DIR}/${source} object)
        list(APPEND objects ${object})
    endforeach()
    list(REMOVE_DUPLICATES objects)
    add_executable(${program}_test ${path}_test.c ${objects})
    target_link_libraries(${program}_test PRIVATE test_frame ${links} warnings)
    list(TRANSFORM wraps PREPEND -Wl,--wrap=)
    target_link_options(${program}_test PRIVATE ${wraps})
    set_target_properties(${program}_test PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    weir_matches(has_threads ${path} ${threaded})
    if(SANITIZE STREQUAL thread AND NOT has_threads)
        set_target_properties(${program}_test PROPERTIES EXCLUDE_FROM_ALL ON)
        return()
    endif()
    if(path IN_LIST long)
        foreach(part 1 2 3)
            add_test(NAME unit/${path}/${part} COMMAND ${program}_test ${part} 3)
        endforeach()
        return()
    endif()
    add_test(NAME unit/${path} COMMAND ${program}_test)
    weir_matches(listens ${path} ${listening})
    if(listens)
        set_tests_properties(unit/${path} PROPERTIES RESOURCE_LOCK loopback)
    endif()
endfunction()

file(GLOB_RECURSE tests RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *_test.c)
list(TRANSFORM tests REPLACE "_test\\.c$" "")
foreach(test IN LISTS tests)
    weir_unit_test(${test})
endforeach()

# What is said above must mean something.
weir_require_matches(threaded ${tests})
weir_require_matches(listening ${tests})
weir_require_matches(long ${tests})
get_property(paths GLOBAL PROPERTY weir_test_paths)
foreach(path IN LISTS paths)
    if(NOT IS_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/${path} AND NOT path IN_LIST tests)
        message(FATAL_ERROR "weir_test_needs(${path}): there is no such test or folder")
    endif()
endforeach()

# Tests in Python run in the environment of scripts/setup --tests, which has the pinned botocore. Without it they fail.
add_test(NAME unit/lib/aws/model COMMAND ${CMAKE_SOURCE_DIR}/tests/support/python ${CMAKE_CURRENT_SOURCE_DIR}/lib/aws/model_test.py)

# What policies decide, by the command that users have for their own.
if(NOT SANITIZE) # sanitizers take functions of libraries over on purpose
    add_test(NAME unit/own_names COMMAND ${CMAKE_SOURCE_DIR}/tests/support/own_names $<TARGET_FILE:weir>
        $<TARGET_FILE:weirctl> $<TARGET_FILE:weir-broker> $<TARGET_FILE:weir-controller>
        $<TARGET_FILE:weir-delivery> $<TARGET_FILE:weir-analyst> $<TARGET_FILE:weir_inspect>)
endif()
add_test(NAME unit/lib/iam/cases COMMAND weirctl iam test ${CMAKE_CURRENT_SOURCE_DIR}/lib/iam/cases.json)
if(NOT SANITIZE STREQUAL thread)
    add_test(NAME unit/lib/iam/second COMMAND ${CMAKE_SOURCE_DIR}/tests/support/python ${CMAKE_CURRENT_SOURCE_DIR}/lib/iam/second.py $<TARGET_FILE:weirctl> 4000)
endif()
