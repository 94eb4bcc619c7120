# weir-archivist. The simulator compiles the core once more, with the mutants of lib/archive/mutant.h in it.
weir_library(archivist_core
    SOURCES core/gaps.c core/job.c core/name.c core/object.c core/pack.c core/read.c core/repair.c core/restore.c core/sweep.c
            core/claims.c core/copies.c core/cut.c core/ranges.c core/resume.c core/salvage.c core/scrub.c core/tree.c core/upload.c
            core/join.c core/pack_load.c core/shelf.c core/remains.c
    LINK archive proto_wire base)
weir_library(archivist_cache SOURCES server/cache.c LINK base)
weir_program(weir-archivist
    SOURCES server/audit.c server/brokers.c server/encryption.c server/fetch_files.c server/fetch_keys.c server/fetch_options.c server/fetch_state.c server/lane.c server/main.c server/presence.c server/recovery.c
            server/rounds.c server/serve.c server/shards.c server/store.c server/sync.c
            server/compare_states.c server/cuts.c server/lines.c server/state.c
            server/handover.c server/site.c server/spool.c server/standby.c server/standby_stage.c server/standby_store.c server/upkeep.c server/erasures.c
    LINK archive_file archive_recovery_key controller_state_secret archivist_core archivist_cache objects worker PkgConfig::SQLITE PkgConfig::UV PkgConfig::ZSTD)
target_compile_definitions(weir-archivist PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
