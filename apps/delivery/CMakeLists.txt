# weir-delivery: streams into folders and object stores. Everything but its server is a library of its own, and tested
# alone.
weir_require(CURL libcurl>=7.85)
weir_require(ISAL libisal>=2.30)
weir_require(SNAPPY snappy>=1.1)
weir_require(PQ libpq)
# libjq 1.6 has no module for pkg-config.
find_path(JQ_INCLUDE jq.h)
find_library(JQ_LIBRARY jq)
if(NOT JQ_INCLUDE OR NOT JQ_LIBRARY)
    weir_missing(libjq)
endif()
weir_library(delivery_window SOURCES window/window.c LINK base)
weir_library(delivery_format SOURCES format/format.c format/deflate.c format/blocks.c
    LINK delivery_spec base PkgConfig::ISAL PkgConfig::ZSTD PkgConfig::SNAPPY)
add_subdirectory(parquet)
weir_protobuf_c(delivery_orc_layout orc/layout.proto)
weir_library(delivery_orc SOURCES orc/orc.c orc/stripe.c orc/gather.c orc/facts.c orc/pack.c orc/runs.c
    LINK delivery_orc_layout delivery_parquet delivery_format base)
weir_library(delivery_record SOURCES record/record.c record/bundle.c record/convert.c record/failure.c record/route.c record/unpack.c
    record/saved.c record/tombstone.c record/evolving.c
    LINK aws weir_headers delivery_spec delivery_orc gzip)
add_subdirectory(iceberg)
weir_library(delivery_evaluate SOURCES evaluate/evaluate.c evaluate/process.c LINK delivery_spec worker_turnstile process ${JQ_LIBRARY})
weir_library(delivery_catalog SOURCES catalog/catalog.c catalog/rest.c catalog/request.c catalog/directory.c catalog/document.c
    catalog/storage.c catalog/marks.c catalog/commit.c catalog/expire.c LINK delivery_iceberg objects PkgConfig::CURL)
weir_library(delivery_sink SOURCES sink/sink.c sink/parcel.c
    sink/endpoint.c sink/search.c sink/splunk.c sink/function.c sink/commits.c sink/connection.c sink/sql.c sink/rows.c sink/table.c sink/follow.c sink/changes.c sink/upsert.c
    sink/copy.c sink/pool.c sink/mark.c sink/pg_type.c sink/time_array.c sink/invoke.c
    LINK delivery_catalog objects function delivery_event delivery_record weir_client aws PkgConfig::CURL PkgConfig::OPENSSL PkgConfig::PQ m)
weir_library(delivery_server SOURCES server/reconcile.c server/targets.c server/reports.c
    server/counts.c server/delivery.c server/lane.c server/object.c server/send.c server/pass.c
    server/retry.c server/members.c server/memory.c server/redrive.c server/requests.c server/redshift.c server/reenter.c
    server/correct.c server/trial.c server/poller.c server/give_up.c server/invoking.c server/messages.c
    server/iceberg.c server/committer.c server/sample.c server/schema.c server/flaws.c server/earlier.c server/results.c
    server/leftovers.c server/lookup.c server/redrives.c server/repeats.c server/resume.c server/backed_up.c
    LINK analytics_snapshots topics delivery_window delivery_record delivery_evaluate delivery_sink worker)
weir_program(weir-delivery SOURCES server/main.c LINK delivery_server topics_server PkgConfig::UV)
