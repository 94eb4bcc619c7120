weir_library(topics_server
    SOURCES topics.c feed.c subscriptions.c slice.c pass.c cursors.c catch_up.c message.c source.c
        barrier.c copies.c counts.c matcher.c probe.c progress.c rollback.c tally.c to_http.c to_queue.c
        to_stream.c
    LINK topics_fanout topics_enqueue topics_push topics objects worker PkgConfig::UV)
