/* Programs that do to libweir what a host may, for tests/system/test_host.py.
 *
 *     weir-host-test SCENARIO STREAM [NUMBER] */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <openssl/ssl.h>
#include <weir/weir.h>

#include "base/check.h"

enum { EXIT_CHOSEN = 42, CHILDREN = 20 };

static const struct weir_record record = {.key = "k", .key_size = 1, .data = "d", .data_size = 1};
static const char *stream;
static unsigned number;
static struct weir_client *client;
static struct weir_producer *producer;
static struct weir_consumer *consumer;
static struct weir_error error;

static void must(enum weir_status status)
{
    if (status != WEIR_OK) {
        (void)fprintf(stderr, "%s: %s\n", weir_status_name(status), error.text);
        _exit(1);
    }
}

static void open_client(void)
{
    struct weir_options options;
    must(weir_options_from_env(&options, &error));
    must(weir_client_open(&options, &client, &error));
}

static void open_producer(void)
{
    open_client();
    must(weir_producer_open(client, stream, NULL, 0, &producer, &error));
}

static void open_consumer(const struct weir_processor *processor)
{
    const struct weir_consumer_options options = {
        .application = stream, .streams = &stream, .stream_count = 1};
    must(weir_consumer_open(client, &options, processor, 0, &consumer, &error));
}

static void close_all(void)
{
    weir_consumer_close(consumer);
    weir_producer_close(producer);
    weir_client_close(client);
}

static void put_and_close(void)
{
    must(weir_put_wait(producer, &record, NULL, &error));
    close_all();
}

/* ---- exit ---- */

static void exits(void)
{
    open_client();
    (void)usleep(number);
    exit(EXIT_CHOSEN);
}

static void close_late(void)
{
    (void)usleep(20000); /* the handle's thread meets what OpenSSL has freed */
    close_all();
}

static void exits_after_openssl(void)
{
    CHECK(atexit(close_late) == 0 && OPENSSL_init_ssl(0, NULL) == 1);
    exits();
}

static void puts_at_exit(void)
{
    CHECK(atexit(put_and_close) == 0);
    open_producer();
}

/* ---- fork ---- */

static void reap(void)
{
    for (int status; wait(&status) > 0;) {
        CHECK(status == 0);
    }
}

static enum weir_processed print_records(struct weir_lease *lease,
                                         const struct weir_delivery *delivery, void *context)
{
    (void)lease;
    (void)context;
    for (size_t i = 0; i < delivery->count; i++) {
        (void)printf("record %" PRIu64 "\n", delivery->records[i].position.offset);
    }
    return WEIR_PROCESSED;
}

static void forks(void)
{
    struct weir_future *future = NULL;
    open_producer();
    must(weir_put_future(producer, &record, &future));
    if (fork() == 0) {
        CHECK(weir_put(producer, &record, NULL) == WEIR_INVALID);
        CHECK(weir_future_wait(future, 0, &(struct weir_ack){0}) == WEIR_INVALID);
        CHECK(weir_stream_list_async(client, 0, NULL, NULL) == WEIR_INVALID);
        CHECK(weir_queue_purge_async(client, "none", 0, NULL, NULL) == WEIR_INVALID);
        CHECK(weir_producer_flush(producer, &error) == WEIR_INVALID);
        CHECK(strstr(error.text, "fork") != NULL);
        weir_future_free(future);
        close_all();
        exit(0);
    }
    reap();
    weir_future_free(future);
    put_and_close();
}

static void forks_while_connecting(void)
{
    for (unsigned i = 0; i < CHILDREN; i++) {
        open_client();
        (void)usleep(i * 200);
        if (fork() == 0) {
            open_producer();
            put_and_close();
            exit(0);
        }
        weir_client_close(client);
    }
    reap();
}

/* ---- signals and descriptors ---- */

static void on_signal(int signal_number)
{
    (void)signal_number;
    _exit(EXIT_CHOSEN);
}

static void fault(const struct weir_ack *ack, void *context)
{
    (void)ack;
    (void)context;
    __builtin_trap();
}

static void faults_in_a_callback(void)
{
    (void)signal(SIGILL, on_signal);
    (void)signal(SIGTRAP, on_signal);
    open_producer();
    must(weir_put(producer, &record, fault));
    must(weir_producer_flush(producer, &error));
}

static void handles_sigpipe(void)
{
    (void)signal(SIGPIPE, on_signal);
    open_producer();
    (void)raise(SIGPIPE);
}

static void closes_descriptors(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        (void)close(fd);
    }
    open_producer();
    CHECK(write(STDOUT_FILENO, "noise", 5) < 0);
    put_and_close();
}

static void lacks_descriptors(void)
{
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){number, number}) == 0);
    open_client();
}

/* ---- a service, driven by lines: "put", "flush MS", "key ID SECRET [TOKEN]" ---- */

static void on_log(enum weir_log_level level, const char *part, const char *text, void *context)
{
    (void)fprintf(context, "log %d %s %s\n", (int)level, part, text);
}

static void serves(void)
{
    static char line[10000];
    (void)printf("version %s\n", weir_version());
    weir_set_log(WEIR_LOG_INFO, on_log, stdout);
    open_producer();
    open_consumer(&(struct weir_processor){.records = print_records});
    while (fgets(line, sizeof(line), stdin) != NULL) {
        char *rest = line, *words[4];
        for (size_t i = 0; i < 4; i++) {
            words[i] = strsep(&rest, " \n");
        }
        struct weir_flush_result result = {0};
        const struct weir_credentials key = {words[1], words[2], words[3], NULL, NULL};
        enum weir_status status =
            strcmp(line, "put") == 0 ? weir_put(producer, &record, NULL)
            : strcmp(line, "key") == 0
                ? weir_client_set_credentials(client, &key, &error)
                : weir_producer_flush_within(producer, (uint32_t)strtoul(words[1], NULL, 10),
                                             &result, &error);
        (void)printf("done %s %" PRIu64 " %" PRIu64 "\n", weir_status_name(status), result.failed,
                     result.pending);
    }
    close_all();
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } scenarios[] = {
        {"exits", exits},
        {"exits_after_openssl", exits_after_openssl},
        {"puts_at_exit", puts_at_exit},
        {"forks", forks},
        {"forks_while_connecting", forks_while_connecting},
        {"faults_in_a_callback", faults_in_a_callback},
        {"handles_sigpipe", handles_sigpipe},
        {"closes_descriptors", closes_descriptors},
        {"lacks_descriptors", lacks_descriptors},
        {"serves", serves},
    };
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (size_t i = 0; argc >= 3 && i < sizeof(scenarios) / sizeof(scenarios[0]); i++) {
        if (strcmp(argv[1], scenarios[i].name) == 0) {
            stream = argv[2];
            number = argc > 3 ? (unsigned)strtoul(argv[3], NULL, 10) : 0;
            scenarios[i].run();
            return 0;
        }
    }
    return 2;
}
