# SQL on streams. All but live/, snapshots/ and tables/ is pure: no I/O, clock or threads; so are merge and course there.
# None of it is in a shared library, so public functions may be inlined in their own files.
add_compile_options($<$<NOT:$<CONFIG:Debug>>:-fno-semantic-interposition>)
weir_library(analytics_exchange SOURCES exchange/sender.c exchange/lane.c exchange/moments.c LINK sql_task)
weir_library(analytics_schedule
    SOURCES schedule/schedule.c schedule/records.c schedule/coordinator.c schedule/sizing.c schedule/shares.c
            schedule/layouts.c schedule/tallies.c
    LINK analytics_definition sql_operator weir_headers)
weir_library(analytics_merge SOURCES live/merge.c LINK base)
weir_library(analytics_live SOURCES live/live.c live/shards.c live/scanners.c live/ends.c live/cluster_time.c live/outputs.c live/course.c live/trail.c
            live/drain.c live/handover.c live/resume.c live/shape.c live/owners.c live/known_errors.c live/left_out.c
            live/inputs.c live/clocks.c live/comparison.c live/pairing.c live/retired.c live/mismatch.c live/kept.c
            live/course_state.c live/history.c live/past_drains.c live/shifts.c live/phase.c live/sized.c
            live/parts.c live/sample.c live/versions.c live/rejections.c live/retry.c live/start.c live/misspelt.c
    LINK analytics_merge process registry rejected analytics_exchange analytics_schedule kafka_batch weir_client)

weir_library(analytics_snapshots SOURCES snapshots/snapshots.c LINK base weir_client)
weir_library(analytics_definition SOURCES definition/definition.c definition/status.c LINK base flow weir_headers)
weir_library(analytics_streams SOURCES definition/streams.c LINK analytics_definition sql_plan)
weir_library(analytics_stated SOURCES stated/stated.c LINK analytics_definition sql_plan weir_client)
weir_library(analytics_tables SOURCES tables/stream.c tables/abandoned.c LINK analytics_definition weir_client)
weir_library(analytics_prepare SOURCES prepare/prepare.c prepare/division.c prepare/forecast.c prepare/retained.c
            prepare/loops.c prepare/start.c
    LINK analytics_live analytics_streams aws)
weir_library(analytics_requests SOURCES requests/compile.c requests/discover.c requests/requests.c
    LINK analytics_prepare analytics_tables aws)
weir_library(analytics_server
    SOURCES server/keeper.c server/log.c server/definitions.c server/slots_import.c server/streams.c server/metrics.c
            server/tasks.c server/text.c server/profile.c server/corrections.c server/snapshots.c server/renewal.c server/tenancy.c
            server/migration.c server/repeats.c server/replay.c server/targets.c server/counts.c server/rerun.c
            server/transition.c server/check.c server/rewrite.c server/staggers.c server/loss.c server/retries.c
    LINK analytics_prepare analytics_schedule analytics_snapshots analytics_tables worker worker_turnstile)
weir_program(weir-analyst SOURCES server/main.c LINK analytics_server analytics_requests)
