weir_library(broker_storage_log
    SOURCES apply.c bulk.c bulk_compact.c bulk_lists.c bulk_load.c bulk_wipe.c cache.c check.c damage.c dates.c direct.c epochs.c expiry.c extents.c extents_ahead.c fill.c holes.c identity.c inspect.c locate.c materialize.c open_segment.c patch.c prefetch.c producers.c quarantine.c read.c read_job.c records.c recover.c rescue.c resolve.c run.c seek.c segment.c
            removal.c shard_log.c shards.c spares.c store.c sync.c tail.c trash.c view.c wipe.c worker.c write.c
    LINK base proto_wire broker_storage_disk broker_storage_journal PkgConfig::OPENSSL Threads::Threads)

weir_program(weir_inspect SOURCES inspect_main.c LINK broker_storage_log)
set_target_properties(weir_inspect PROPERTIES OUTPUT_NAME weir-inspect)
