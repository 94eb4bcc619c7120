/* OpenID Connect providers. A row's name is the issuer without its scheme, as in the ARN. */
#include <string.h>

#include "base/minmax.h"
#include "controller/gateway/iam/internal.h"
#include "lib/oidc/certificate.h"
#include "lib/oidc/jwks.h"

enum {
    AUDIENCES_MAX = 100,
    AUDIENCE_BYTES_MAX = 255,
    THUMBPRINTS_MAX = 5,
    CA_BYTES_MAX = 64 * 1024,
};

const char *provider_name(struct iam_call *call)
{
    const char *url = parameter(call, "Url");
    const char *text = url[0] != '\0' ? url : parameter(call, kind_facts[PROVIDER].parameter);
    const char *before = url[0] != '\0' ? OIDC_SCHEME : path_arn(call, PROVIDER, "/", "");
    return strncmp(text, before, strlen(before)) == 0 ? text + strlen(before) : "";
}

/* ---- parameters: false when refused ---- */

static bool check_url(struct iam_call *call, const char *name)
{
    size_t size = strlen(name);
    bool is_good = size > 0 && size <= kind_facts[PROVIDER].name_max && name[0] != '/' &&
                   strpbrk(name, "?#*\"\\$") == NULL && name[strcspn(name, "@/")] != '@';
    for (size_t i = 0; is_good && i < size; i++) {
        is_good = name[i] > ' ' && name[i] < 0x7f;
    }
    return is_good || refuse(call, 400, "ValidationError",
                             "The provider's URL must begin with https://, and have at most 255 "
                             "characters and no query. It is the iss claim of its tokens.");
}

static bool add_audience(struct iam_call *call, Weir__OidcProvider *provider, const char *id)
{
    if (id == NULL || id[0] == '\0' || strlen(id) > AUDIENCE_BYTES_MAX) {
        return refuse(call, 400, "ValidationError", "A client ID has 1 to %d characters.",
                      AUDIENCE_BYTES_MAX);
    }
    texts_add(call, &provider->audiences, &provider->n_audiences, id);
    return provider->n_audiences <= AUDIENCES_MAX ||
           refuse(call, 409, "LimitExceeded",
                  "Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: %d", AUDIENCES_MAX);
}

static bool read_thumbprints(struct iam_call *call, Weir__OidcProvider *provider)
{
    const char *one;
    provider->n_thumbprints = 0;
    for (unsigned i = 1; (one = member(call, "ThumbprintList", i, "")) != NULL; i++) {
        if (i > THUMBPRINTS_MAX) {
            return refuse(call, 400, "InvalidInput",
                          "Thumbprint list must contain fewer than %d entries.",
                          THUMBPRINTS_MAX + 1);
        }
        if (strlen(one) != OIDC_THUMBPRINT_DIGITS ||
            strspn(one, "0123456789abcdefABCDEF") != OIDC_THUMBPRINT_DIGITS) {
            return refuse(call, 400, "ValidationError",
                          "A thumbprint is the SHA-1 hash of a certificate, in %d hex digits.",
                          OIDC_THUMBPRINT_DIGITS);
        }
        texts_add(call, &provider->thumbprints, &provider->n_thumbprints, one);
    }
    return true;
}

/* Each of the two is set if it is in the form, and removed if it is empty there. */
static bool read_key_source(struct iam_call *call, Weir__OidcProvider *provider)
{
    struct bytes keys = form_get(call->form, "Keys");
    struct error why;
    if (form_get(call->form, "CertificateAuthority").data != NULL) {
        provider->ca = (char *)(uintptr_t)parameter(call, "CertificateAuthority");
    }
    if (provider->ca[0] != '\0' &&
        (strlen(provider->ca) > CA_BYTES_MAX || !oidc_is_ca(provider->ca))) {
        return refuse(call, 400, "InvalidInput",
                      "The CA must be certificates in PEM, of at most 64 KiB and without a key.");
    }
    if (keys.size > 0 && jwks_normalize(keys, call->arena, &keys, &why) != STATUS_OK) {
        return refuse(call, 400, "InvalidInput", "The keys cannot be used: %s.", why.text);
    }
    if (keys.data != NULL) {
        provider->are_keys_given = keys.size > 0;
        provider->keys = (char *)(uintptr_t)(keys.size > 0 ? (const char *)keys.data : "");
    }
    return true;
}

/* A copy that will be committed. NULL: refused. */
static Weir__OidcProvider *change_provider(struct iam_call *call, const Weir__RightsRow *old)
{
    Weir__RightsRow *row = old == NULL ? NULL : change_row(call, old);
    Weir__OidcProvider *provider = row == NULL ? NULL : arena_take(call->arena, sizeof(*provider));
    if (provider != NULL) {
        *provider = *old->provider;
        row->provider = provider;
        row->updated_ms = max_u64(call->by.now_ms, old->updated_ms + 1);
    }
    return provider;
}

/* ---- operations ---- */

void create_provider(struct iam_call *call, Weir__RightsRow__Kind of)
{
    Weir__OidcProvider provider = WEIR__OIDC_PROVIDER__INIT;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    const char *name = provider_name(call);
    bool is_good = check_url(call, name);
    for (unsigned i = 1, count = member_count(call, "ClientIDList", ""); is_good && i <= count;
         i++) {
        is_good = add_audience(call, &provider, member(call, "ClientIDList", i, ""));
    }
    row.kind = of;
    row.name = (char *)(uintptr_t)name;
    row.path = (char *)(uintptr_t) "/";
    row.created_ms = call->by.now_ms;
    row.provider = &provider;
    if (!is_good || !read_thumbprints(call, &provider) || !read_key_source(call, &provider) ||
        !read_tags(call, &row)) {
        return;
    }
    /* Whoever chooses the keys can sign a token for any subject. */
    if (provider.are_keys_given &&
        !call_is_allowed(call, ACCESS_iam_UpdateOpenIDConnectProviderKeys)) {
        call->http = 403;
        call->code = "AccessDenied";
    } else if (rights_find(call->rights, of, name) != NULL) {
        (void)refuse(call, 409, "EntityAlreadyExists",
                     "Provider with url " OIDC_SCHEME "%s already exists.", name);
    } else if (rights_count(call->rights, of) >= kind_facts[of].rows_max) {
        (void)refuse(call, 409, "LimitExceeded",
                     "Cannot exceed quota for OpenIdConnectProvidersPerAccount: %zu",
                     kind_facts[of].rows_max);
    } else if (change_provider(call, &row) != NULL) {
        answer_text(&call->answer, kind_facts[of].parameter, row_arn(call, &row));
        if (row.n_tags > 0) {
            tell_tags(call, &row);
        }
    }
}

static void tell_texts(struct answer *answer, const char *name, char *const *texts, size_t count)
{
    answer_list(answer, name);
    for (size_t i = 0; i < count; i++) {
        answer_text(answer, NULL, texts[i]);
    }
    answer_end(answer);
}

void get_provider(struct iam_call *call, Weir__RightsRow__Kind of)
{
    struct answer *answer = &call->answer;
    const Weir__RightsRow *row = named_row(call, of);
    if (row == NULL) {
        return;
    }
    const Weir__OidcProvider *provider = row->provider;
    answer_text(answer, "Url", row->name);
    tell_texts(answer, "ClientIDList", provider->audiences, provider->n_audiences);
    tell_texts(answer, "ThumbprintList", provider->thumbprints, provider->n_thumbprints);
    answer_time(answer, "CreateDate", row->created_ms);
    tell_tags(call, row);
    if (answer->is_json) {
        answer_text(answer, "CertificateAuthority", provider->ca);
        answer_bool(answer, "AreKeysGiven", provider->are_keys_given);
        if (provider->keys[0] != '\0') {
            answer_document(answer, "Keys", provider->keys);
        }
    }
}

void list_providers(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row;
    answer_list(&call->answer, "OpenIDConnectProviderList");
    for (size_t i = 0; (row = rights_at(call->rights, of, i)) != NULL; i++) {
        answer_object(&call->answer, NULL);
        answer_text(&call->answer, "Arn", row_arn(call, row));
        answer_end(&call->answer);
    }
    answer_end(&call->answer);
}

void add_client_id(struct iam_call *call, Weir__RightsRow__Kind of)
{
    Weir__OidcProvider *provider = change_provider(call, named_row(call, of));
    if (provider != NULL) {
        (void)add_audience(call, provider, parameter(call, "ClientID"));
    }
}

void remove_client_id(struct iam_call *call, Weir__RightsRow__Kind of)
{
    Weir__OidcProvider *provider = change_provider(call, named_row(call, of));
    if (provider != NULL) {
        texts_remove(call, &provider->audiences, &provider->n_audiences,
                     parameter(call, "ClientID"));
    }
}

void update_thumbprints(struct iam_call *call, Weir__RightsRow__Kind of)
{
    Weir__OidcProvider *provider = change_provider(call, named_row(call, of));
    if (provider != NULL) {
        (void)read_thumbprints(call, provider);
    }
}

void update_provider_keys(struct iam_call *call, Weir__RightsRow__Kind of)
{
    Weir__OidcProvider *provider = change_provider(call, named_row(call, of));
    if (provider != NULL) {
        (void)read_key_source(call, provider);
    }
}
