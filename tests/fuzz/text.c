/* Small texts that people, files and other programs give: the first byte says which. What can be
 * read and written again is the same. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "apps/cli/common/args.h"
#include "apps/cli/common/text.h"
#include "apps/cli/data/multilang.h"
#include "apps/status/prom.h"
#include "base/hash_key.h"
#include "base/minmax.h"
#include "base/quantity.h"
#include "client/cluster/bootstrap.h"
#include "controller/raft/backup.h"
#include "controller/rpc/starts.h"
#include "controller/server/server.h"
#include "lib/process/pages.h"
#include "lib/record/moment.h"
#include "proto/wire/seqnum.h"
#include "tests/fuzz/dial.h"
#include "tests/fuzz/fuzz.h"

static void endpoints(const char *text)
{
    struct endpoint out[BOOTSTRAP_MAX];
    size_t count = 0;
    struct error error = {0};
    enum status status = bootstrap_parse(text, out, &count, &error);
    CHECK(status == STATUS_OK ? count > 0 && count <= BOOTSTRAP_MAX : error.text[0] != '\0');
    for (size_t i = 0; status == STATUS_OK && i < count; i++) {
        CHECK(out[i].port != 0 && out[i].host[0] != '\0');
    }
}

static void servers(const char *text)
{
    struct raft_node_server out[RAFT_NODE_SERVERS_MAX];
    uint32_t count = 0;
    struct error error = {0};
    enum status status = server_list_parse(text, out, &count, &error);
    CHECK(status == STATUS_OK ? count % 2 == 1 : error.text[0] != '\0');
    status = server_list_read(text, out, &count, &error);
    for (uint32_t i = 1; status == STATUS_OK && i < count; i++) {
        CHECK(out[i - 1].id < out[i].id);
    }
}

static void numbers(const char *text)
{
    struct hash_key key;
    if (hash_key_from_decimal(text, &key) == STATUS_OK) {
        char again[HASH_KEY_DECIMAL_BYTES];
        hash_key_to_decimal(key, again);
        const char *digits = text + strspn(text, "0");
        CHECK(strcmp(again, *digits == '\0' ? "0" : digits) == 0);
    }
    struct seqnum seqnum;
    if (seqnum_from_decimal(text, &seqnum) == STATUS_OK) {
        char again[SEQNUM_DECIMAL_BYTES];
        seqnum_to_decimal(&seqnum, again);
        CHECK(strcmp(again, text) == 0);
    }
    static const uint64_t now_ms = 1766498401234;
    uint64_t ms;
    if (moment_read(text, now_ms, &ms, NULL) == STATUS_OK && ms < UINT64_C(253402300800000)) {
        char again[TEXT_TIME_BYTES];
        uint64_t same;
        text_time(ms, again);
        CHECK(moment_read(again, now_ms, &same, NULL) == STATUS_OK && same == ms);
    }
}

static void quantities(const char *text)
{
    uint64_t ms, bytes;
    struct error error = {0};
    CHECK(quantity_duration(text, 0, &ms, &error) == STATUS_OK ? ms <= QUANTITY_MS_MAX
                                                               : error.text[0] != '\0');
    if (quantity_bytes(text, &bytes, &error) != STATUS_OK) {
        CHECK(error.text[0] != '\0');
    }
}

static void backup(const char *text, size_t size)
{
    char head[BACKUP_HEAD_BYTES], written[BACKUP_HEAD_BYTES];
    struct backup_head first, second;
    struct error error = {0};
    memset(head, '\n', sizeof(head));
    memcpy(head, text, size < sizeof(head) ? size : sizeof(head));
    if (backup_head_read(head, &first, &error) != STATUS_OK) {
        CHECK(error.text[0] != '\0');
        return;
    }
    backup_head_write(&first, written);
    CHECK(backup_head_read(written, &second, &error) == STATUS_OK);
    CHECK(first.index == second.index && first.term == second.term && first.bytes == second.bytes &&
          first.time_ms == second.time_ms && strcmp(first.software, second.software) == 0 &&
          memcmp(first.hash, second.hash, sizeof(first.hash)) == 0);
}

static void processor(struct bytes line)
{
    struct multilang_message message;
    struct error error = {0};
    enum status status = multilang_parse(line, &message, &error);
    CHECK(status != STATUS_UNSUPPORTED || error.text[0] != '\0');
    CHECK(status != STATUS_OK || message.action == MULTILANG_STATUS ||
          message.action == MULTILANG_CHECKPOINT);
}

static void samples(const char *text)
{
    char label[PROM_LABEL_BYTES];
    double value;
    const char *at = text;
    while (prom_next(&at, "weir_a", "shard", label, &value)) {
        CHECK(at > text && at <= text + strlen(text));
        CHECK(strnlen(label, sizeof(label)) < sizeof(label));
    }
    (void)prom_sum(text, "weir_a");
    (void)prom_max(text, "weir_a");
}

/* What the page server made of a request. */
struct outcome {
    long status;                /* 0: no response */
    char path[PAGE_PATH_BYTES]; /* empty: no page was asked for */
};

static struct outcome outcome;

static void on_page(void *data, const char *path, struct page *out)
{
    (void)data;
    CHECK(outcome.path[0] == '\0');
    CHECK(path[0] == '/' && strlen(path) < sizeof(outcome.path));
    memcpy(outcome.path, path, strlen(path));
    out->status = 200;
}

/* Sends the bytes, half-closes, and reads until the server closes. */
static struct outcome ask_for_page(struct bytes request)
{
    static struct net_loop *loop;
    static struct pages *pages;
    if (pages == NULL) {
        struct error error;
        loop = net_loop_new(NULL);
        const struct pages_options options = {.loop = loop, .answer = on_page};
        CHECK(loop != NULL && pages_open(&options, "0", &pages, &error) == STATUS_OK);
    }
    char response[1024] = "";
    size_t size = 0;
    outcome = (struct outcome){0};
    int fd = fuzz_dial(pages_port(pages));
    (void)!send(fd, request.data, request.size, MSG_NOSIGNAL | MSG_DONTWAIT);
    (void)shutdown(fd, SHUT_WR);
    for (ssize_t got = 1; got > 0 || (got < 0 && errno == EAGAIN);) {
        (void)uv_run(net_loop_uv(loop), UV_RUN_NOWAIT);
        got = recv(fd, response + size, sizeof(response) - 1 - size, MSG_DONTWAIT);
        size += got > 0 ? (size_t)got : 0;
    }
    (void)close(fd);
    CHECK(size == 0 || strncmp(response, "HTTP/1.1 ", 9) == 0);
    outcome.status = strtol(response + 9, NULL, 10);
    return outcome;
}

static void page(struct bytes head)
{
    head.size = min_u64(head.size, (uint64_t)3 * PAGE_HEAD_MAX); /* beyond both limits */
    const struct outcome whole = ask_for_page(head);
    CHECK(whole.status == 0 || whole.status == 200 || (whole.status >= 400 && whole.status <= 505));
    CHECK((whole.status == 200) == (whole.path[0] == '/'));
    for (size_t cut = 0; whole.status == 200 && cut < head.size; cut += 1 + head.size / 16) {
        const struct outcome part = ask_for_page(bytes_of(head.data, cut));
        CHECK(part.status == 0 || (part.status == 200 && strcmp(whole.path, part.path) == 0));
    }
}

static void starts(const char *text)
{
    struct starts first, second;
    char written[STARTS_TEXT_BYTES];
    starts_parse(text, &first);
    CHECK(first.count <= STARTS_MAX);
    starts_print(&first, written);
    starts_parse(written, &second);
    CHECK(first.count == second.count);
    for (uint32_t i = 0; i < first.count; i++) {
        CHECK(first.start[i].id == second.start[i].id &&
              first.start[i].boot == second.start[i].boot);
    }
}

/* Words of a command line, one a line. */
static void command_line(char *text)
{
    const char *words[24] = {"weir"}, *value = NULL;
    int count = 1;
    bool flag = false;
    char *rest = text;
    while (count < 24 && (words[count] = strsep(&rest, "\n")) != NULL) {
        count++;
    }
    const struct arg_option options[] = {args_flag("--json", &flag),
                                         args_value("--shards", &value)};
    struct args args;
    struct error error = {0};
    enum status status = args_parse(count, words, options, 2, &args, &error);
    CHECK(status == STATUS_OK || error.text[0] != '\0');
    uint64_t number;
    uint32_t ms;
    if (status == STATUS_OK && value != NULL) {
        status = args_number(value, "--shards", 1, 1000, &number, &error);
        CHECK(status != STATUS_OK || (number >= 1 && number <= 1000));
        status_ignore(args_duration(value, "--shards", &ms, &error), "most are none");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct bytes in = bytes_of(data + 1, size - 1);
    char *text = malloc(size);
    CHECK(text != NULL);
    memcpy(text, data + 1, size - 1);
    text[size - 1] = '\0';
    switch (data[0] % 9) {
    case 0:
        endpoints(text);
        break;
    case 1:
        servers(text);
        break;
    case 2:
        numbers(text);
        quantities(text);
        break;
    case 3:
        backup(text, size - 1);
        break;
    case 4:
        processor(in);
        break;
    case 5:
        samples(text);
        break;
    case 6:
        starts(text);
        break;
    case 7:
        command_line(text);
        break;
    default:
        page(in);
        break;
    }
    free(text);
    return 0;
}
