weir_library(cli_dev
    SOURCES dev.c directory.c discovery.c servers.c setup.c
    LINK client_cli client_certificates weir_client)
