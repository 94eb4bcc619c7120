weir_library(client_cli SOURCES common/args.c data/lines.c common/print.c common/table.c common/text.c LINK base record setting status_text)
weir_library(client_upgrade SOURCES cluster/upgrade.c LINK weir_headers)

weir_library(client_multilang SOURCES data/multilang.c LINK client_cli weir_client)

weir_library(client_certificates SOURCES cluster/machines.c cluster/make_certificate.c LINK base PkgConfig::OPENSSL)
weir_library(cli_console_link SOURCES console/link.c LINK base iam weir_headers PkgConfig::OPENSSL)
add_subdirectory(dev)

# The scripts that `weir completion` prints.
foreach(shell IN ITEMS bash zsh)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/deploy/completion/weir.${shell})
    file(READ ${CMAKE_SOURCE_DIR}/deploy/completion/weir.${shell} script HEX)
    string(REGEX REPLACE ".." "0x\\0," script "${script}")
    string(APPEND completion_scripts "const char completion_${shell}[] = {${script}0};\n")
endforeach()
file(CONFIGURE OUTPUT completion_scripts.c CONTENT "${completion_scripts}")

weir_require(YAML yaml-0.1>=0.2)
weir_library(client_program
    SOURCES common/input.c common/names.c common/place.c common/profile.c common/program.c common/confirm.c common/signals.c common/usage.c common/values.c
            ${CMAKE_CURRENT_BINARY_DIR}/completion_scripts.c common/completion.c
            common/command.c common/complete.c common/dependents.c common/effects.c common/former.c common/help.c common/commands.c
            stream/app_change.c stream/app_reset.c stream/reset_plan.c stream/group_plan.c stream/groups.c stream/apps.c stream/consumers.c stream/control.c stream/erase.c stream/kafka.c stream/limits.c stream/settings.c stream/streams.c stream/trim.c stream/update.c
            cluster/balance.c cluster/bundle.c cluster/certificates.c cluster/replace_ca.c cluster/controllers.c cluster/events.c
            cluster/disks.c cluster/figures.c cluster/limits.c cluster/moves.c cluster/skip_damage.c cluster/teams.c
            cluster/operate.c cluster/processes.c cluster/top.c cluster/top_json.c cluster/upgrade_check.c cluster/way_back.c
            archive/change.c archive/recovery_key.c archive/recover.c archive/show.c archive/skip.c archive/undo.c site/lost.c site/lost_topics.c site/drill.c site/start.c site/status.c site/switch.c console/console.c health/health.c health/acknowledge.c
            login/browser.c login/device.c login/exchange.c login/https.c login/provider.c login/saved.c profile/file.c iam/login.c
            iam/certificate.c iam/endpoint.c iam/iam.c iam/iam_account.c iam/iam_audit.c iam/iam_import.c iam/iam_test.c iam/iam_words.c
            iam/audit_archived.c iam/audit_events.c iam/iam_providers.c iam/iam_review.c iam/keyring.c iam/keys.c iam/team_policy.c
            data/bench.c data/bench_get.c data/bench_put.c data/child.c data/consume.c data/consume_exec.c data/get.c
            data/decoder.c data/pick.c data/print.c data/input.c data/file_input.c data/put.c data/range.c data/tail.c data/dev.c data/worker.c
            queue/admin.c queue/bench.c queue/describe.c queue/inspect.c queue/ledgers.c queue/print.c queue/receive.c
            queue/redrive.c queue/give_up.c queue/send.c queue/work.c
            setup/apply.c setup/cluster.c setup/deliveries.c setup/export.c setup/file.c setup/grants.c setup/iam.c setup/plan.c setup/queues.c
            setup/resource.c setup/sql.c setup/step.c setup/streams.c setup/targets.c setup/topics.c setup/tree.c
            rejected/change.c rejected/list.c rejected/search.c
            sql/applications.c sql/forecast.c sql/sql.c sql/sql_control.c sql/sql_import.c sql/sql_inspect.c
            sql/sql_columns.c sql/sql_list.c sql/sql_live.c sql/sql_prompt.c sql/sql_show.c usage/command.c usage/report.c
            delivery/delivery.c delivery/delivery_sample.c delivery/delivery_schema.c delivery/delivery_show.c delivery/delivery_target.c
            delivery/delivery_options.c delivery/delivery_repeat.c delivery/delivery_tools.c delivery/delivery_update.c delivery/target_options.c topic/topic.c
            topic/bulk.c topic/call.c topic/manage.c topic/publish.c cluster/space.c
    LINK access archive archive_recovery_key aws oidc ${CMAKE_DL_LIBS} lib_kafka_topic setting_stream status cli_dev iam iam_rights client_cli client_multilang client_upgrade weir_client
         analytics_live analytics_definition analytics_configuration analytics_prepare analytics_stated analytics_tables delivery_spec delivery_filter record_details record_search registry rejected topics usage_prices
         PkgConfig::YAML)
# No file of a command can print users' text raw by leaving out a header.
foreach(target IN ITEMS client_cli cli_dev client_program)
    target_compile_options(${target} PRIVATE -include apps/cli/common/print.h)
endforeach()
# login/https.c loads libcurl when it needs it.
target_include_directories(client_program SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
target_compile_definitions(client_program PRIVATE WEIR_VERSION="${PROJECT_VERSION}")

weir_program(weir SOURCES weir.c LINK client_program)
weir_program(weirctl SOURCES weirctl.c LINK client_program)
