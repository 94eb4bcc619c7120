weir_library(cli_dev
    SOURCES console.c dev.c directory.c discovery.c servers.c setup.c
    LINK cli_console_link client_cli client_certificates weir_client)
