weir_library(cli_dev
    SOURCES ../console/console.c ../console/link.c console.c dev.c directory.c discovery.c servers.c setup.c
    LINK iam client_cli client_certificates weir_client)
