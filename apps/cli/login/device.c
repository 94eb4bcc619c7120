/* The device flow (RFC 8628): the person enters a code in a browser on any machine. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/cli/login/steps.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { DEVICE_INTERVAL_S = 5, DEVICE_SECONDS_MAX = 3600 };

/* Providers write numbers with and without quotes. */
static uint64_t member_ms(const struct node *reply, const char *name, uint64_t fallback_s)
{
    const struct node *member = node_get(reply, name);
    char text[16] = "";
    if (member != NULL && member->text.size > 0 && member->text.size < sizeof(text)) {
        memcpy(text, member->text.data, member->text.size);
    }
    uint64_t seconds = strtoull(text, NULL, 10);
    return 1000 * (seconds == 0 ? fallback_s : min_u64(seconds, DEVICE_SECONDS_MAX));
}

static bool show_code(struct login *login, const struct node *reply)
{
    static const char *const names[] = {"verification_uri_complete", "verification_uri",
                                        "verification_url" /* Google's */};
    const char *url = "", *code = login_member(login, reply, "user_code");
    for (size_t i = 0; i < sizeof(names) / sizeof(*names) && url[0] == '\0'; i++) {
        url = login_member(login, reply, names[i]);
    }
    if (url[0] == '\0' || code[0] == '\0') {
        return LOGIN_FAIL(login, STATUS_IO, "the provider gave no address and code for the device");
    }
    (void)fprintf(
        stderr, "Open this address in any browser, and enter or confirm the code %s:\n\n    %s\n\n",
        code, url);
    return true;
}

/* PKCE is no part of this flow, but Keycloak demands it of a client that must use it in the other. */
bool device_sign_in(struct login *login, const struct sso_flow *flow, uint64_t until_ms)
{
    struct https_request begun, request;
    if (!provider_post(login, "device_authorization_endpoint",
                       PROVIDER_FORM(login, {"scope", provider_scopes(login)},
                                     {"code_challenge", flow->challenge},
                                     {"code_challenge_method", "S256"}),
                       &begun) ||
        !show_code(login, begun.reply)) {
        return false;
    }
    const char *form =
        PROVIDER_FORM(login, {"grant_type", "urn:ietf:params:oauth:grant-type:device_code"},
                      {"device_code", login_member(login, begun.reply, "device_code")},
                      {"code_verifier", flow->verifier});
    uint64_t pause_ms = member_ms(begun.reply, "interval", DEVICE_INTERVAL_S);
    until_ms = min_u64(until_ms, clock_steady_ms() +
                                     member_ms(begun.reply, "expires_in", DEVICE_SECONDS_MAX));
    while (clock_steady_ms() + pause_ms < until_ms) {
        clock_sleep_ms(pause_ms);
        if (provider_post(login, "token_endpoint", form, &request)) {
            return provider_take_tokens(login, request.reply, NULL);
        }
        const char *code = login_member(login, request.reply, "error");
        if (strcmp(code, "slow_down") == 0 || login->error.status == STATUS_UNAVAILABLE) {
            pause_ms += (uint64_t)DEVICE_INTERVAL_S * 1000;
        } else if (strcmp(code, "authorization_pending") != 0) {
            return false;
        }
    }
    return login->error.status != STATUS_UNAVAILABLE &&
           LOGIN_FAIL(login, STATUS_TIMEOUT, "nobody has confirmed the code in time");
}
