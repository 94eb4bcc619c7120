# The engine of streaming SQL. All but scratch/ is pure: no I/O, clock or threads.
# None of it is in a shared library, so public functions may be inlined in their own files.
add_compile_options($<$<NOT:$<CONFIG:Debug>>:-fno-semantic-interposition>)
weir_library(sql_value SOURCES value/type.c value/number.c value/convert.c value/time.c LINK record base m)
weir_library(sql_text
    SOURCES text/parser.c text/lexer.c text/expression.c text/select.c text/statement.c text/error.c
            text/advice.c text/call.c text/like.c text/nested.c text/shape.c text/rewrite.c text/source.c text/table.c text/type.c text/window.c
            text/ttl.c
            text/months.c
    LINK sql_value)

weir_library(sql_scratch SOURCES scratch/scratch.c LINK base PkgConfig::OPENSSL)
weir_library(sql_store SOURCES store/pager.c store/node.c store/btree.c store/hash_table.c
    LINK sql_scratch)
weir_require(PCRE2 libpcre2-8>=10.36)
weir_library(sql_operator
    SOURCES operator/expression.c operator/logic.c operator/arithmetic.c operator/exact.c operator/functions.c operator/times.c
            operator/strings.c operator/calendar.c operator/nested.c operator/arrays.c operator/unnest.c operator/zones.c
            operator/letters.c operator/pattern.c operator/operator.c operator/push.c operator/stream.c operator/keyed.c operator/aggregate.c operator/edge.c
            operator/clock.c operator/flink.c operator/url.c
            operator/groups.c operator/overflow.c operator/session.c operator/pauses.c operator/slide.c operator/ring.c operator/join.c operator/join_compare.c operator/distinct.c operator/forest.c
            operator/anomaly.c operator/rank.c operator/hotspots.c operator/reference.c operator/align.c
            operator/delay.c operator/peers.c operator/frontier.c operator/overlap.c operator/temporal.c operator/upsert.c
            operator/table.c operator/table_rows.c operator/inherit.c operator/top_table.c operator/top_window.c
            operator/needed.c operator/expiry.c operator/lineage.c operator/lookup.c
            operator/codec.c operator/archive.c operator/map.c operator/spool.c operator/persist.c operator/split.c operator/outlet.c operator/aggregation.c
            operator/members.c operator/hop.c operator/totals.c operator/top.c operator/reorder.c operator/watermark.c operator/watermark_split.c operator/limit.c
            operator/final.c
    LINK sql_value sql_record sql_store delivery_name PkgConfig::PCRE2 m)

weir_library(sql_record
    SOURCES record/reader.c record/cell.c record/nested.c record/json.c record/layout.c record/learn.c record/csv.c record/writer.c record/discover.c
            record/formats.c record/guard.c record/tombstone.c record/parts.c record/key.c record/resolved.c record/stated.c
            record/spelling.c
    LINK sql_text record_file serde proto_wire)

weir_library(sql_plan
    SOURCES plan/plan.c plan/names.c plan/bind.c plan/call.c plan/windows.c plan/source.c plan/query.c plan/result.c plan/checksum.c plan/moment.c plan/functions.c plan/records.c
            plan/cast.c plan/differences.c plan/own.c plan/old_rules.c plan/clock.c
            plan/statements.c plan/connector.c plan/inferred.c plan/topic.c plan/topic_options.c plan/input.c plan/relation.c plan/join.c plan/unnest.c plan/nested.c plan/arrays.c plan/group.c plan/time_window.c
            plan/top.c plan/distinct.c plan/offset.c plan/nodes.c plan/typed.c plan/zones.c plan/union.c plan/unread.c
            plan/changing.c plan/deletions.c plan/diff.c plan/heirs.c plan/carry.c plan/settle.c plan/temporal.c
            plan/explain.c plan/exact.c plan/advice.c plan/table.c plan/rising.c plan/bounds.c plan/epoch.c plan/partition.c
            plan/final.c plan/subquery.c plan/over.c
    LINK sql_text sql_record sql_operator)

weir_library(sql_task SOURCES task/task.c task/errors.c task/deferred.c task/output.c task/record.c task/replay.c task/scanner.c
    LINK sql_plan)
