/* The authorization code flow with PKCE, for a browser on this machine. The provider sends the browser
 * back to a port on the loopback address (RFC 8252). */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>

#include "apps/cli/login/steps.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/split.h"
#include "lib/aws/protocol.h"

#define CALLBACK_PATH "/callback"

/* Browsers open connections in advance, and leave some of them silent. */
enum { VISITS_MAX = 8, VISIT_BYTES = 32 * 1024, VISIT_POLL_MS = 1000 };

struct visit {
    size_t size;
    char head[VISIT_BYTES];
};

struct loopback {
    struct pollfd fds[VISITS_MAX + 1]; /* the last one listens; -1: none */
    struct visit *visits;
    size_t next;
};

static void loopback_close(struct loopback *loopback)
{
    for (size_t i = 0; i <= VISITS_MAX; i++) {
        close_fd(&loopback->fds[i].fd);
    }
}

/* Returns the redirect URI. */
static const char *loopback_open(struct login *login, struct loopback *out)
{
    uint16_t port = (uint16_t)strtoul(login->value[LOGIN_PORT], NULL, 10);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), yes = 1;
    for (size_t i = 0; i <= VISITS_MAX; i++) {
        out->fds[i] = (struct pollfd){.fd = i == VISITS_MAX ? fd : -1, .events = POLLIN};
    }
    out->visits = arena_take(&login->arena, VISITS_MAX * sizeof(*out->visits));
    if (out->visits == NULL || fd < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 || listen(fd, VISITS_MAX) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        (void)error_set(&login->error, STATUS_IO, "cannot listen on 127.0.0.1:%u: %s", port,
                        strerror(errno));
        return NULL;
    }
    return login_format(login, "http://127.0.0.1:%u" CALLBACK_PATH, ntohs(address.sin_port));
}

static void answer_visit(struct pollfd *visit, const char *status, const char *text)
{
    char response[512];
    int size = snprintf(response, sizeof(response),
                        "HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %zu\r\n"
                        "Cache-Control: no-store\r\nConnection: close\r\n\r\n%s\n",
                        status, strlen(text) + 1, text);
    (void)send(visit->fd, response, (size_t)size, MSG_NOSIGNAL);
    close_fd(&visit->fd);
    visit->fd = -1;
}

/* True: this visit brings the provider's answer, whose query is in *out. Any other is turned away. */
static bool read_visit(struct login *login, struct pollfd *socket, struct visit *visit,
                       const struct sso_flow *flow, struct form *out)
{
    static const char start[] = "GET " CALLBACK_PATH "?";
    ssize_t got = recv(socket->fd, visit->head + visit->size, VISIT_BYTES - 1 - visit->size, 0);
    visit->size += got > 0 ? (size_t)got : 0;
    visit->head[visit->size] = '\0';
    if (got > 0 && strstr(visit->head, "\r\n\r\n") == NULL) {
        return false;
    }
    const char *query =
        strncmp(visit->head, start, strlen(start)) == 0 ? visit->head + strlen(start) : "";
    if (form_parse(bytes_of(query, strcspn(query, " \r\n")), &login->arena, out) != STATUS_OK ||
        !bytes_are(form_get(out, "state"), flow->state)) {
        answer_visit(socket, "404 Not Found",
                     "This is not the sign-in that weirctl is waiting for.");
        return false;
    }
    answer_visit(socket, "200 OK",
                 "You can close this tab. The terminal shows whether you are signed in.");
    return true;
}

static bool await_callback(struct login *login, struct loopback *loopback,
                           const struct sso_flow *flow, uint64_t until_ms, struct form *out)
{
    while (clock_steady_ms() < until_ms) {
        if (poll(loopback->fds, VISITS_MAX + 1, VISIT_POLL_MS) <= 0) {
            continue;
        }
        for (size_t i = 0; i < VISITS_MAX; i++) {
            if (loopback->fds[i].revents != 0 &&
                read_visit(login, &loopback->fds[i], &loopback->visits[i], flow, out)) {
                return true;
            }
        }
        int fd = accept4(loopback->fds[VISITS_MAX].fd, NULL, NULL, SOCK_CLOEXEC);
        if (fd >= 0) { /* in place of the oldest */
            size_t i = loopback->next++ % VISITS_MAX;
            close_fd(&loopback->fds[i].fd);
            loopback->fds[i].fd = fd;
            loopback->visits[i].size = 0;
        }
    }
    return LOGIN_FAIL(
        login, STATUS_TIMEOUT,
        "no browser has come back in time. If yours runs on another machine, use --device");
}

/* Without a display, xdg-open would start a text browser in this terminal. */
static void start_browser(const char *url)
{
    const char *program = getenv("BROWSER");
    if (program == NULL && (getenv("DISPLAY") != NULL || getenv("WAYLAND_DISPLAY") != NULL)) {
        program = "xdg-open";
    }
    posix_spawn_file_actions_t actions;
    if (program == NULL || posix_spawn_file_actions_init(&actions) != 0) {
        return;
    }
    char *const words[] = {(char *)(uintptr_t)program, (char *)(uintptr_t)url, NULL};
    pid_t child;
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        (void)posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);
    }
    (void)posix_spawnp(&child, program, &actions, NULL, words,
                       environ); /* the URL is printed too */
    (void)posix_spawn_file_actions_destroy(&actions);
}

static const char *query_text(struct login *login, const struct form *query, const char *name)
{
    const struct bytes value = form_get(query, name);
    return value.size == 0 ? ""
                           : login_format(login, "%.*s", (int)value.size, (const char *)value.data);
}

bool browser_sign_in(struct login *login, const struct sso_flow *flow, uint64_t until_ms)
{
    const char *endpoint = provider_endpoint(login, "authorization_endpoint");
    if (endpoint[0] == '\0') {
        return LOGIN_FAIL(login, STATUS_UNSUPPORTED,
                          "the provider has no https authorization_endpoint");
    }
    AUTO(loopback_close) struct loopback loopback = {0};
    const char *redirect = loopback_open(login, &loopback);
    if (redirect == NULL) {
        return false;
    }
    const char *url = login_format(
        login, "%s%c%s", endpoint, strchr(endpoint, '?') != NULL ? '&' : '?',
        PROVIDER_FORM(login, {"response_type", "code"},
                      {"client_id", login->value[LOGIN_CLIENT_ID]}, {"redirect_uri", redirect},
                      {"scope", provider_scopes(login)}, {"state", flow->state},
                      {"nonce", flow->nonce}, {"code_challenge", flow->challenge},
                      {"code_challenge_method", "S256"}));
    (void)fprintf(
        stderr,
        "Sign in at this address, in a browser on this machine (or use --device):\n\n    %s\n\n",
        url);
    start_browser(url);
    struct form query;
    struct https_request request;
    if (!await_callback(login, &loopback, flow, until_ms, &query)) {
        return false;
    }
    const char *code = query_text(login, &query, "code");
    if (code[0] == '\0') {
        login->refusal = query_text(login, &query, "error");
        return LOGIN_FAIL(login, STATUS_DENIED, "the provider answers %s: %s", login->refusal,
                          query_text(login, &query, "error_description"));
    }
    return provider_post(login, "token_endpoint",
                         PROVIDER_FORM(login, {"grant_type", "authorization_code"}, {"code", code},
                                       {"redirect_uri", redirect},
                                       {"code_verifier", flow->verifier}),
                         &request) &&
           provider_take_tokens(login, request.reply, flow);
}
