# weir-delivery: streams into folders and object stores. Everything but its server is a library of its own, and tested
# alone.
weir_require(CURL libcurl>=7.85)
weir_require(SNAPPY snappy>=1.1)
weir_require(PQ libpq)
# libjq 1.6 has no module for pkg-config.
find_path(JQ_INCLUDE jq.h)
find_library(JQ_LIBRARY jq)
if(NOT JQ_INCLUDE OR NOT JQ_LIBRARY)
    weir_missing(libjq)
endif()
weir_library(delivery_window SOURCES window/window.c window/precedence.c LINK base)
weir_library(delivery_format SOURCES format/format.c format/deflate.c format/blocks.c
    LINK delivery_spec base PkgConfig::ISAL PkgConfig::ZSTD PkgConfig::SNAPPY)
add_subdirectory(parquet)
weir_protobuf_c(delivery_orc_layout orc/layout.proto)
weir_library(delivery_orc SOURCES orc/orc.c orc/stripe.c orc/gather.c orc/facts.c orc/pack.c orc/runs.c
    LINK delivery_orc_layout delivery_parquet delivery_format base)
weir_library(delivery_record SOURCES record/record.c record/bundle.c record/convert.c record/failure.c record/route.c record/unpack.c
    record/saved.c record/reason.c record/source.c record/tombstone.c record/origin.c record/evolving.c record/decoded.c
    LINK serde aws weir_headers delivery_spec delivery_filter delivery_orc gzip)
add_subdirectory(iceberg)
weir_library(delivery_evaluate SOURCES evaluate/evaluate.c evaluate/process.c LINK delivery_spec worker_turnstile process ${JQ_LIBRARY})
if(SANITIZE)
    target_compile_definitions(delivery_evaluate PRIVATE WEIR_SANITIZED) # they map terabytes, so memory cannot be limited
endif()
weir_library(delivery_catalog SOURCES catalog/catalog.c catalog/rest.c catalog/request.c catalog/directory.c catalog/document.c
    catalog/storage.c catalog/marks.c catalog/commit.c catalog/expire.c catalog/upkeep.c LINK delivery_iceberg objects PkgConfig::CURL)
weir_library(delivery_parcel SOURCES parcel/parcel.c LINK function delivery_event delivery_record weir_client)
weir_library(delivery_database SOURCES database/commits.c database/connection.c database/sql.c database/rows.c database/table.c
    database/follow.c database/changes.c database/upsert.c database/copy.c database/pool.c database/mark.c database/pg_type.c
    database/time_array.c LINK delivery_parcel objects aws PkgConfig::CURL PkgConfig::OPENSSL PkgConfig::PQ m)
weir_library(delivery_sink SOURCES sink/sink.c LINK delivery_database)
weir_library(delivery_context SOURCES context/plan.c context/targets.c context/memory.c context/notify.c context/decode.c
    LINK registry rejected analytics_snapshots topics delivery_window delivery_evaluate delivery_catalog delivery_sink worker)
weir_library(delivery_function SOURCES function/transform.c function/invoke.c function/invoking.c function/messages.c
    function/poller.c LINK delivery_context)
weir_library(delivery_transfer SOURCES transfer/send.c transfer/requests.c transfer/retry.c transfer/counts.c transfer/flaws.c
    transfer/earlier.c transfer/backed_up.c transfer/pass.c transfer/reenter.c transfer/object.c transfer/leftovers.c
    transfer/results.c transfer/give_up.c transfer/keep.c transfer/rewound.c transfer/history.c transfer/untouched.c LINK delivery_function gzip)
file(GLOB_RECURSE destinations CONFIGURE_DEPENDS destination/*.c)
weir_library(delivery_destination SOURCES ${destinations} LINK delivery_transfer analytics_stated kafka_whole)
weir_library(delivery_redrive SOURCES redrive/redrive.c redrive/redrives.c redrive/lookup.c redrive/repeats.c redrive/resume.c
    redrive/retries.c redrive/kept.c redrive/overlap.c LINK delivery_transfer)
weir_library(delivery_running SOURCES running/delivery.c running/lane.c running/correct.c running/order.c running/scan.c
    running/watch.c LINK delivery_transfer analytics_merge)
weir_library(delivery_registry SOURCES registry/registry.c LINK objects proto_schema PkgConfig::CURL)
weir_library(delivery_server SOURCES server/reconcile.c server/members.c server/reports.c server/trial.c server/schemas.c
    LINK delivery_registry delivery_running delivery_redrive delivery_destination)
weir_program(weir-delivery SOURCES server/main.c LINK delivery_server topics_server PkgConfig::UV)
