weir_library(client_bootstrap SOURCES bootstrap.c LINK base)
weir_library(client_cluster
    SOURCES cluster.c controllers.c calls.c watch.c fallback.c brokers.c restarts.c sites.c token_file.c why.c log.c
    LINK weir_headers client_bootstrap proto_route proto_net)
