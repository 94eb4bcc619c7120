# The web console. request/ is pure; docs/internals/console.md describes the threads of the rest.
weir_library(console_request
    SOURCES request/command_line.c request/current.c request/fields.c request/filter.c request/guard.c
            request/reply.c request/routes.c request/sso.c
    LINK aws delivery_spec http iam oidc weir_headers record_search gzip m PkgConfig::OPENSSL)

weir_library(console_api
    SOURCES core/call.c core/collector.c core/figures.c core/provider.c core/response.c core/sessions.c core/subprocess.c
            core/view.c records/newest.c records/reading.c records/scan.c
            api/access.c api/archive.c api/cluster.c api/commands.c api/consumers.c api/deliveries.c api/flows.c api/find.c
            api/history.c api/lists.c api/live.c api/queues.c api/records.c api/shards.c api/sign_in.c api/sql.c
            api/single_sign_on.c api/streams.c api/tail.c api/topics.c
    LINK console_request access analytics_definition client_program kafka_whole objects_trust oidc status topics weir_client)
target_compile_definitions(console_api PUBLIC WEIR_VERSION="${PROJECT_VERSION}")
if(SANITIZE)
    target_compile_definitions(console_api PRIVATE WEIR_SANITIZED)
endif()

if(WEIR_CONSOLE)
    add_subdirectory(web)
    weir_program(weir-console SOURCES server/front.c server/main.c server/manual.c LINK console_api console_web process PkgConfig::UV)
endif()
