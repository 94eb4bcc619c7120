#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/trace.h"
#include "lib/process/log_sink.h"
#include "lib/process/pages.h"
#include "tests/support/test.h"

enum { LARGE_BYTES = 8 << 20 }; /* more than a socket buffers */

struct bench {
    struct net_loop *loop;
    struct pages *pages;
    uint32_t asked;
    char path[PAGE_PATH_BYTES]; /* of the last request */
};

static void answer(void *data, const char *path, struct page *out)
{
    struct bench *bench = data;
    bench->asked++;
    (void)snprintf(bench->path, sizeof(bench->path), "%s", path);
    if (strcmp(path, "/ok") == 0) {
        out->status = 200;
        assert_int_equal(buf_append(&out->body, "body\n", 5), STATUS_OK);
    } else if (strcmp(path, "/not-ready") == 0) {
        out->status = 503;
    } else if (strcmp(path, "/large") == 0) {
        out->status = 200;
        out->type = "text/large";
        assert_int_equal(buf_reserve(&out->body, LARGE_BYTES), STATUS_OK);
        memset(out->body.data, 'x', LARGE_BYTES);
        out->body.size = LARGE_BYTES;
    }
}

static int set_up(void **state)
{
    struct bench *bench = calloc(1, sizeof(*bench));
    struct error error;
    assert_non_null(bench);
    bench->loop = net_loop_new(NULL);
    const struct pages_options options = {.loop = bench->loop, .answer = answer, .data = bench};
    assert_int_equal(pages_open(&options, "127.0.0.1:0", &bench->pages, &error), STATUS_OK);
    *state = bench;
    return 0;
}

static int tear_down(void **state)
{
    struct bench *bench = *state;
    pages_close(bench->pages);
    net_loop_free(bench->loop);
    free(bench);
    return 0;
}

static int dial(const struct bench *bench)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(pages_port(bench->pages)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
    return fd;
}

/* Until the server closes the connection; `text` has room for 1024 bytes. */
static void finish(struct bench *bench, int fd, char *text)
{
    size_t size = 0;
    for (;;) {
        (void)uv_run(net_loop_uv(bench->loop), UV_RUN_NOWAIT);
        ssize_t got = recv(fd, text + size, 1023 - size, MSG_DONTWAIT);
        if (got == 0) {
            break;
        }
        size += got > 0 ? (size_t)got : 0;
        (void)usleep(1000);
    }
    text[size] = '\0';
    (void)close(fd);
}

static void ask(struct bench *bench, const char *request, char *text)
{
    int fd = dial(bench);
    assert_int_equal(send(fd, request, strlen(request), 0), (ssize_t)strlen(request));
    finish(bench, fd, text);
}

TEST_IN(set_up, tear_down, pages_are_answered_and_the_connection_ends)
{
    struct bench *bench = *state;
    char text[1024];
    ask(bench, "GET /ok HTTP/1.1\r\nHost: a\r\n\r\n", text);
    assert_non_null(strstr(text, "HTTP/1.1 200 OK\r\n"));
    assert_non_null(strstr(text, "\r\nContent-Length: 5\r\n"));
    assert_non_null(strstr(text, "\r\n\r\nbody\n"));
    ask(bench, "GET /not-ready HTTP/1.1\r\nHost: a\r\n\r\n", text);
    assert_non_null(strstr(text, "HTTP/1.1 503 "));
    ask(bench, "GET /other HTTP/1.1\r\nHost: a\r\n\r\n", text);
    assert_non_null(strstr(text, "HTTP/1.1 404 "));
    ask(bench, "HEAD /ok HTTP/1.1\r\nHost: a\r\n\r\n", text);
    assert_non_null(strstr(text, "HTTP/1.1 200 OK\r\n"));
    assert_non_null(strstr(text, "\r\nContent-Length: 5\r\n"));
    assert_string_equal(strstr(text, "\r\n\r\n"), "\r\n\r\n");
    assert_int_equal(bench->asked, 4);
    ask(bench, "PUT /ok HTTP/1.1\r\nHost: a\r\n\r\n", text);
    assert_non_null(strstr(text, "HTTP/1.1 405 "));
    assert_non_null(strstr(text, "\r\nAllow: GET, HEAD\r\n"));
    assert_int_equal(bench->asked, 4);
}

static void turn(struct bench *bench)
{
    for (int i = 0; i < 5; i++) {
        (void)uv_run(net_loop_uv(bench->loop), UV_RUN_NOWAIT);
    }
}

static long status_of(struct bench *bench, struct bytes request)
{
    char text[1024];
    int fd = dial(bench);
    assert_int_equal(send(fd, request.data, request.size, 0), (ssize_t)request.size);
    finish(bench, fd, text);
    assert_memory_equal(text, "HTTP/1.1 ", 9);
    return strtol(text + 9, NULL, 10);
}

TEST_IN(set_up, tear_down, a_get_has_its_path)
{
    static const char *const cases[][2] = {
        {"GET /ok HTTP/1.1\r\nHost: a\r\nAccept: */*\r\n\r\n", "/ok"},
        {"GET /readyz?verbose=1 HTTP/1.0\r\n\r\n", "/readyz"},
        {"GET / HTTP/1.1\r\nHOST:\r\ncontent-length: 0 \r\n\r\n", "/"},
        {"GET /up HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", "/up"},
    };
    struct bench *bench = *state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(status_of(bench, bytes_of_string(cases[i][0])), i == 0 ? 200 : 404);
        assert_string_equal(bench->path, cases[i][1]);
    }
}

TEST_IN(set_up, tear_down, every_beginning_of_a_head_waits_for_more)
{
    static const char request[] = "GET /ok HTTP/1.1\r\nHost: a\r\n\r\n";
    struct bench *bench = *state;
    char text[1024];
    int fd = dial(bench);
    for (size_t i = 0; i < sizeof(request) - 1; i++) {
        turn(bench);
        assert_int_equal(recv(fd, text, sizeof(text), MSG_DONTWAIT), -1);
        assert_int_equal(send(fd, request + i, 1, 0), 1);
    }
    finish(bench, fd, text);
    assert_non_null(strstr(text, "HTTP/1.1 200 OK\r\n"));
}

TEST_IN(set_up, tear_down, a_connection_has_one_request)
{
    struct bench *bench = *state;
    char text[1024];
    ask(bench, "GET /ok HTTP/1.1\r\nHost: a\r\n\r\nGET /ok HTTP/1.1\r\nHost: a\r\n\r\n", text);
    assert_non_null(strstr(text, "\r\nContent-Type: text/plain; charset=utf-8\r\n"));
    assert_non_null(strstr(text, "\r\nCache-Control: no-store\r\n"));
    assert_non_null(strstr(text, "\r\nConnection: close\r\n"));
    assert_string_equal(strstr(text, "\r\n\r\n"), "\r\n\r\nbody\n");
    assert_int_equal(bench->asked, 1);
}

TEST_IN(set_up, tear_down, what_is_no_good_http_is_refused)
{
    static const struct {
        const char *text;
        uint16_t status;
    } cases[] = {
        {"hello\r\n\r\n", 400},
        {"\r\n\r\n", 400},
        {"GET metrics HTTP/1.1\r\nHost: a\r\n\r\n", 400},
        {"GET  /metrics HTTP/1.1\r\nHost: a\r\n\r\n", 400},
        {"GET /metrics  HTTP/1.1\r\nHost: a\r\n\r\n", 400},
        {"GET /metrics\r\nHost: a\r\n\r\n", 400},
        {"GET /metrics HTTP/2.0\r\nHost: a\r\n\r\n", 505},
        {"GET /metrics http/1.1\r\nHost: a\r\n\r\n", 400},
        {"POST /metrics HTTP/1.1\r\nHost: a\r\n\r\n", 405},
        {"POST /metrics HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n", 405},
        {"HEADS /metrics HTTP/1.1\r\nHost: a\r\n\r\n", 400}, /* no method of HTTP */
        {"get /metrics HTTP/1.1\r\nHost: a\r\n\r\n", 400},
        {"OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n", 400},
        {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 505},
        {"GET /metrics HTTP/1.1\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello", 400},
        {"GET /metrics HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\nHost: a\r\n folded\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\nHost : a\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\n: a\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\nHost: a\nX: b\r\n\r\n", 400},
        {"GET /metrics HTTP/1.1\r\nHost: a\rX: b\r\n\r\n", 400},
        {"GET /met\x01rics HTTP/1.1\r\nHost: a\r\n\r\n", 400},
        {"GET /m\xc3\xa9trics HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    };
    struct bench *bench = *state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        long status = status_of(bench, bytes_of_string(cases[i].text));
        if (status != cases[i].status) {
            fail_msg("'%s': %ld, not %u", cases[i].text, status, cases[i].status);
        }
    }
    static const char zero[] = "GET /a\0b HTTP/1.1\r\nHost: a\r\n\r\n";
    assert_int_equal(status_of(bench, bytes_of(zero, sizeof(zero) - 1)), 400);
    assert_int_equal(bench->asked, 0);
}

/* The status of a request that has `count` letters between `before` and `after`. */
static long status_of_long(struct bench *bench, const char *before, size_t count, const char *after)
{
    static char letters[2 * PAGE_HEAD_MAX], text[3 * PAGE_HEAD_MAX];
    memset(letters, 'a', sizeof(letters));
    (void)snprintf(text, sizeof(text), "%s%.*s%s", before, (int)count, letters, after);
    return status_of(bench, bytes_of_string(text));
}

TEST_IN(set_up, tear_down, long_ones_are_refused)
{
    static const char line_end[] = " HTTP/1.0\r\n\r\n", header[] = "GET /ok HTTP/1.0\r\nX: ";
    struct bench *bench = *state;
    assert_int_equal(status_of_long(bench, "GET /", PAGE_HEAD_MAX + 1 - 5, ""), 414);
    assert_int_equal(status_of_long(bench, "GET /ok?", PAGE_HEAD_MAX - 21, line_end), 200);
    assert_int_equal(status_of_long(bench, header, PAGE_HEAD_MAX + 1 - 3, ""), 431);
    assert_int_equal(status_of_long(bench, header, PAGE_HEAD_MAX - 7, "\r\n\r\n"), 200);
    assert_int_equal(status_of_long(bench, "GET /", PAGE_PATH_BYTES - 1, line_end), 414);
    assert_int_equal(status_of_long(bench, "GET /", PAGE_PATH_BYTES - 2, line_end), 404);
    assert_int_equal(strlen(bench->path), PAGE_PATH_BYTES - 1);
}

TEST_IN(set_up, tear_down, a_large_page_arrives_whole_also_after_a_half_close)
{
    static const char request[] = "GET /large HTTP/1.0\r\n\r\n";
    static char text[LARGE_BYTES + 1024];
    struct bench *bench = *state;
    size_t size = 0;
    int fd = dial(bench);
    assert_int_equal(send(fd, request, sizeof(request) - 1, 0), sizeof(request) - 1);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    for (ssize_t got = -1; got != 0; size += got > 0 ? (size_t)got : 0) {
        turn(bench);
        got = recv(fd, text + size, sizeof(text) - 1 - size, MSG_DONTWAIT);
    }
    (void)close(fd);
    assert_non_null(strstr(text, "\r\nContent-Type: text/large\r\n"));
    assert_int_equal(strlen(strstr(text, "\r\n\r\n") + 4), LARGE_BYTES);
}

TEST_IN(set_up, tear_down, silent_and_slow_clients_lose_their_connections)
{
    struct bench *bench = *state;
    char text[1024];
    int silent = dial(bench), slow = dial(bench);
    assert_int_equal(send(slow, "GET /ok", 7, 0), 7);
    finish(bench, silent, text);
    assert_string_equal(text, "");
    finish(bench, slow, text);
    assert_string_equal(text, "");
}

TEST_IN(set_up, tear_down, closing_ends_open_connections)
{
    struct bench *bench = *state;
    char text[1024];
    int fd = dial(bench);
    turn(bench);
    pages_close(bench->pages);
    bench->pages = NULL;
    finish(bench, fd, text);
    assert_string_equal(text, "");
}

TEST_IN(set_up, tear_down, who_comes_beyond_the_limit_is_turned_away)
{
    struct bench *bench = *state;
    char text[1024];
    int fd[PAGES_CONNECTIONS_MAX];
    for (uint32_t i = 0; i < PAGES_CONNECTIONS_MAX; i++) {
        fd[i] = dial(bench);
        turn(bench);
    }
    finish(bench, dial(bench), text);
    assert_string_equal(text, "");
    assert_int_equal(send(fd[0], "GET /ok HTTP/1.0\r\n\r\n", 20, 0), 20);
    finish(bench, fd[0], text);
    assert_non_null(strstr(text, "200 OK"));
    for (uint32_t i = 1; i < PAGES_CONNECTIONS_MAX; i++) {
        (void)close(fd[i]);
    }
}

TEST_IN(set_up, tear_down, addresses_are_checked)
{
    struct bench *bench = *state;
    static const char *const bad[] = {"a:b",      ":",       "127.0.0.1:", "127.0.0.1:65536",
                                      "::1:9311", "[]:9311", "port"};
    const struct pages_options options = {.loop = bench->loop, .answer = answer, .data = bench};
    struct pages *pages = NULL;
    struct error error;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (pages_open(&options, bad[i], &pages, &error) != STATUS_INVALID) {
            fail_msg("'%s' was taken", bad[i]);
        }
    }
    assert_int_equal(pages_open(&options, "0", &pages, &error), STATUS_OK);
    pages_close(pages);
}

TEST(the_newest_lines_of_the_log_are_kept_whole)
{
    struct buf log = {0};
    int out = dup(STDERR_FILENO), null = open("/dev/null", 1);
    (void)dup2(null, STDERR_FILENO);
    log_sink_install(LOG_TEXT);
    for (int i = 0; i < 10000; i++) {
        trace(TRACE_INFO, "test", "line %d, which is long enough to be dropped some day", i);
    }
    (void)dup2(out, STDERR_FILENO);
    (void)close(out);
    (void)close(null);
    assert_int_equal(log_recent(&log), STATUS_OK);
    assert_true(log.size > LOG_KEPT_BYTES / 2 && log.size <= LOG_KEPT_BYTES);
    assert_int_equal(log.data[0], '2'); /* of a year: the first line is whole */
    assert_int_equal(log.data[log.size - 1], '\n');
    assert_non_null(memmem(log.data, log.size, "line 9999,", 10));
    assert_null(memmem(log.data, log.size, "line 1,", 7));
    buf_release(&log);
}
