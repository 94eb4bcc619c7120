# SQL on streams. All but live/, scratch/, snapshots/ and tables/ is pure: no I/O, clock or threads; so are merge and course there.
# None of it is in a shared library, so public functions may be inlined in their own files.
add_compile_options($<$<NOT:$<CONFIG:Debug>>:-fno-semantic-interposition>)
weir_library(analytics_value SOURCES value/type.c value/number.c value/convert.c value/time.c LINK base m)
weir_library(analytics_text
    SOURCES text/parser.c text/lexer.c text/expression.c text/select.c text/statement.c text/error.c
            text/advice.c text/call.c text/like.c text/rewrite.c text/source.c text/table.c text/type.c text/window.c
    LINK analytics_value)

weir_library(analytics_scratch SOURCES scratch/scratch.c LINK base PkgConfig::OPENSSL)
weir_library(analytics_store SOURCES store/pager.c store/node.c store/btree.c store/hash.c store/hash_table.c
    LINK analytics_scratch)
weir_require(PCRE2 libpcre2-8>=10.36)
weir_library(analytics_operator
    SOURCES operator/expression.c operator/logic.c operator/arithmetic.c operator/exact.c operator/functions.c operator/times.c
            operator/strings.c operator/calendar.c operator/nested.c operator/unnest.c operator/zones.c
            operator/letters.c operator/pattern.c operator/operator.c operator/stream.c operator/keyed.c operator/aggregate.c operator/edge.c
            operator/groups.c operator/overflow.c operator/session.c operator/slide.c operator/ring.c operator/join.c operator/distinct.c operator/forest.c
            operator/anomaly.c operator/rank.c operator/hotspots.c operator/reference.c operator/align.c
            operator/codec.c operator/archive.c operator/map.c operator/spool.c operator/persist.c operator/outlet.c operator/aggregation.c
            operator/members.c operator/hop.c operator/totals.c operator/top.c operator/reorder.c operator/watermark.c operator/limit.c
    LINK analytics_value analytics_store delivery_name PkgConfig::PCRE2 m)

weir_library(analytics_record
    SOURCES record/reader.c record/json.c record/layout.c record/learn.c record/csv.c record/writer.c record/discover.c
    LINK analytics_text)

weir_library(analytics_plan
    SOURCES plan/plan.c plan/names.c plan/bind.c plan/call.c plan/windows.c plan/source.c plan/query.c plan/result.c plan/checksum.c plan/moment.c plan/functions.c plan/records.c
            plan/statements.c plan/connector.c plan/input.c plan/relation.c plan/join.c plan/unnest.c plan/group.c plan/time_window.c
            plan/top.c plan/distinct.c plan/offset.c plan/nodes.c plan/typed.c plan/zones.c plan/union.c plan/unread.c
            plan/explain.c plan/exact.c plan/advice.c plan/table.c plan/rising.c plan/bounds.c plan/epoch.c
    LINK analytics_text analytics_record analytics_operator)

weir_library(analytics_task SOURCES task/task.c task/errors.c task/replay.c LINK analytics_plan)

weir_library(analytics_exchange SOURCES exchange/sender.c exchange/lane.c plan/partition.c LINK analytics_task)
weir_library(analytics_schedule
    SOURCES schedule/schedule.c schedule/records.c schedule/coordinator.c schedule/sizing.c
    LINK analytics_operator weir_headers)
weir_library(analytics_live SOURCES live/live.c live/shards.c live/outputs.c live/merge.c live/course.c live/trail.c
            live/handover.c live/owners.c
    LINK analytics_exchange analytics_schedule weir_client)

weir_library(analytics_snapshots SOURCES snapshots/snapshots.c LINK base weir_client)
weir_library(analytics_definition SOURCES definition/definition.c definition/status.c LINK base weir_headers)
weir_library(analytics_streams SOURCES definition/streams.c LINK analytics_definition analytics_plan)
weir_library(analytics_tables SOURCES tables/stream.c tables/abandoned.c LINK analytics_definition weir_client)
weir_library(analytics_prepare SOURCES prepare/prepare.c LINK analytics_live analytics_streams)
weir_library(analytics_requests SOURCES requests/compile.c requests/discover.c requests/requests.c
    LINK analytics_prepare analytics_tables aws)
weir_library(analytics_server
    SOURCES server/keeper.c server/log.c server/definitions.c server/slots.c server/streams.c server/metrics.c
            server/tasks.c server/text.c server/profile.c server/snapshots.c server/renewal.c
    LINK analytics_live analytics_schedule analytics_snapshots analytics_streams analytics_tables process)
weir_program(weir-analyst SOURCES server/main.c LINK analytics_server analytics_requests PkgConfig::UV)
target_compile_definitions(weir-analyst PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
