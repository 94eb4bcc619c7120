weir_library(proto_net
    SOURCES loop.c timer.c watch.c tls.c conn.c conn_fail.c conn_read.c dial.c acceptor.c session.c source.c dispatch.c hello.c act_as.c peer_check.c
            listener.c link.c admission.c fair_queue.c gate.c pool.c port.c pace.c progress.c pipe.c forward.c move.c payload.c keep.c
            handshakes.c turned_away.c relayed.c tls_public.c tls_files.c tls_reload.c tls_check.c stream.c metrics.c
            connector.c lookup.c tls_guard.c flat.c put_many_send.c put_many_serve.c
    LINK proto_rpc proto_schema PkgConfig::UV PkgConfig::OPENSSL)
target_compile_definitions(proto_net PRIVATE WEIR_SOFTWARE="weir ${PROJECT_VERSION}")
