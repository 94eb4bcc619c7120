weir_library(cli_dev
    SOURCES console.c dev.c directory.c discovery.c empty.c empty_iam.c hooks.c kafka.c servers.c variables.c setup.c
    LINK cli_console_link client_cli client_certificates delivery_spec weir_client)
