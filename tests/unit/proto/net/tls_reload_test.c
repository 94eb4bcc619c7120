/* Certificates that are read again: what is good counts from then on, what is not changes nothing.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <openssl/x509.h>
#include <pthread.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "certs.h"
#include "proto/net/tls.h"
#include "tests/support/test.h"

enum { HOUR_S = 3600 };
static const struct certs_dates today = {-HOUR_S, HOUR_S};

static int set_up(void **state)
{
    struct certs *certs = calloc(1, sizeof(*certs));
    assert_non_null(certs);
    certs_init(certs);
    *state = certs;
    return 0;
}

static int tear_down(void **state)
{
    certs_release(*state);
    free(*state);
    return 0;
}

static X509 *certificate_of(const struct net_tls *tls)
{
    return SSL_CTX_get0_certificate(tls->ctx);
}

TEST_IN(set_up, tear_down, a_renewed_certificate_counts)
{
    struct certs *certs = *state;
    struct net_tls *tls = certs_tls(certs, CLUSTER_ONE, "broker", "broker-1");
    X509 *old = certificate_of(tls);
    X509_up_ref(old);
    assert_false(net_tls_is_changed(tls));
    certs_make(certs, "broker-1", "spiffe://" CLUSTER_ONE "/broker/broker-1", today);
    assert_true(net_tls_is_changed(tls));
    struct error error = {0};
    assert_int_equal(net_tls_reload(tls, &error), STATUS_OK);
    assert_int_not_equal(X509_cmp(certificate_of(tls), old), 0);
    assert_false(net_tls_is_changed(tls));
    X509_free(old);
    net_tls_close(tls);
}

TEST_IN(set_up, tear_down, a_client_without_a_certificate_reloads_its_ca)
{
    struct net_tls *server = certs_tls(*state, CLUSTER_ONE, "broker", "broker-1"), *tls = NULL;
    struct error error = {0};
    assert_int_equal(net_tls_open(server->file[TLS_CA], NULL, NULL, &tls, &error), STATUS_OK);
    assert_int_equal(net_tls_reload(tls, &error), STATUS_OK);
    assert_int_equal(truncate(server->file[TLS_CA], 10), 0);
    assert_true(net_tls_is_changed(tls));
    assert_int_equal(net_tls_reload(tls, &error), STATUS_INVALID);
    assert_false(net_tls_is_changed(tls));
    net_tls_close(tls);
    net_tls_close(server);
}

/* Whatever lies there now is refused with this sentence, once, and the old certificate stays. */
static void assert_kept(struct net_tls *tls, const char *says)
{
    SSL_CTX *ctx = tls->ctx;
    X509 *old = certificate_of(tls);
    struct rpc_identity identity = tls->identity;
    struct error error = {0};
    assert_true(net_tls_is_changed(tls));
    assert_int_equal(net_tls_reload(tls, &error), STATUS_INVALID);
    if (strstr(error.text, says) == NULL) {
        fail_msg("'%s' does not say '%s'", error.text, says);
    }
    assert_ptr_equal(tls->ctx, ctx);
    assert_ptr_equal(certificate_of(tls), old);
    assert_memory_equal(&tls->identity, &identity, sizeof(identity));
    assert_false(net_tls_is_changed(tls)); /* not again before another change */
}

static void overwrite(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

TEST_IN(set_up, tear_down, bad_files_change_nothing)
{
    struct certs *certs = *state;
    struct net_tls *tls = certs_tls(certs, CLUSTER_ONE, "broker", "broker-1");
    const char *uri = "spiffe://" CLUSTER_ONE "/broker/broker-1";

    overwrite(tls->file[TLS_CERT], "not a certificate\n");
    assert_kept(tls, "broker-1.pem");
    overwrite(tls->file[TLS_CERT], "");
    assert_kept(tls, "broker-1.pem");
    assert_int_equal(unlink(tls->file[TLS_CERT]), 0);
    assert_kept(tls, "broker-1.pem");

    /* half of a pair is there already */
    certs_make(certs, "broker-1", uri, today);
    certs_make(certs, "else", uri, today);
    char other_key[2 * CERTS_PATH_BYTES];
    (void)snprintf(other_key, sizeof(other_key), "%s/else.key", certs->dir);
    assert_int_equal(rename(other_key, tls->file[TLS_KEY]), 0);
    assert_kept(tls, "broker-1.key");

    certs_make(certs, "broker-1", uri, (struct certs_dates){-2 * HOUR_S, -HOUR_S});
    assert_kept(tls, "broker-1.pem");
    certs_make(certs, "broker-1", NULL, today);
    assert_kept(tls, "broker-1.pem");

    /* and what is good after all that counts */
    certs_make(certs, "broker-1", uri, today);
    struct error error = {0};
    assert_int_equal(net_tls_reload(tls, &error), STATUS_OK);
    net_tls_close(tls);
}

TEST_IN(set_up, tear_down, another_identity_is_refused)
{
    struct certs *certs = *state;
    struct net_tls *tls = certs_tls(certs, CLUSTER_ONE, "broker", "broker-1");
    certs_make(certs, "broker-1", "spiffe://" CLUSTER_ONE "/broker/broker-2", today);
    assert_kept(tls, "is the certificate of broker-2, not of broker-1");
    certs_make(certs, "broker-1", "spiffe://" CLUSTER_TWO "/broker/broker-1", today);
    assert_kept(tls, "is the certificate of");
    certs_make(certs, "broker-1", "spiffe://" CLUSTER_ONE "/controller/controller-1", today);
    assert_kept(tls, "is the certificate of controller-1");
    net_tls_close(tls);
}

TEST_IN(set_up, tear_down, a_certificate_of_another_authority_is_refused)
{
    struct certs *certs = *state, other;
    struct net_tls *tls = certs_tls(certs, CLUSTER_ONE, "broker", "broker-1");
    certs_init(&other);
    char path[2 * CERTS_PATH_BYTES];
    certs_make(&other, "broker-1", "spiffe://" CLUSTER_ONE "/broker/broker-1", today);
    (void)snprintf(path, sizeof(path), "%s/broker-1.pem", other.dir);
    assert_int_equal(rename(path, tls->file[TLS_CERT]), 0);
    (void)snprintf(path, sizeof(path), "%s/broker-1.key", other.dir);
    assert_int_equal(rename(path, tls->file[TLS_KEY]), 0);
    assert_kept(tls, "does not go with the authority");
    /* with its authority it is good */
    (void)snprintf(path, sizeof(path), "%s/ca.pem", other.dir);
    assert_int_equal(rename(path, tls->file[TLS_CA]), 0);
    struct error error = {0};
    assert_int_equal(net_tls_reload(tls, &error), STATUS_OK);
    net_tls_close(tls);
    certs_release(&other);
}

static time_t behind_s;

/* Replaces OpenSSL's, to set back the clock that decides whether a certificate is valid yet. */
int X509_cmp_current_time(const ASN1_TIME *s)
{
    time_t now = (time_t)(clock_unix_ms() / 1000) - behind_s;
    return X509_cmp_time(s, &now);
}

TEST_IN(set_up, tear_down, a_certificate_that_is_not_valid_yet_is_looked_at_again)
{
    struct certs *certs = *state;
    struct net_tls *tls = certs_tls(certs, CLUSTER_ONE, "broker", "broker-1");
    const char *uri = "spiffe://" CLUSTER_ONE "/broker/broker-1";
    struct error error = {0};
    certs_make(certs, "broker-1", uri, (struct certs_dates){HOUR_S / 2, HOUR_S});
    assert_int_equal(net_tls_reload(tls, &error), STATUS_INVALID);
    assert_non_null(strstr(error.text, "not valid yet"));
    assert_true(net_tls_is_changed(tls));

    behind_s = HOUR_S;
    certs_make(certs, "broker-1", uri, (struct certs_dates){-1, HOUR_S});
    assert_int_equal(net_tls_reload(tls, &error), STATUS_INVALID);
    behind_s = 0;
    assert_true(net_tls_is_changed(tls));
    assert_int_equal(net_tls_reload(tls, &error), STATUS_OK);
    assert_false(net_tls_is_changed(tls));
    net_tls_close(tls);
}

/* The old key, for whoever reads it, and the new one in its place. */
struct swap {
    const char *path, *next;
    char old_key[8192];
};

static void *swap_key(void *data)
{
    struct swap *swap = data;
    FILE *pipe = fopen(swap->path, "we"); /* waits for the reader */
    assert_non_null(pipe);
    assert_int_equal(rename(swap->next, swap->path), 0);
    assert_true(fputs(swap->old_key, pipe) >= 0);
    assert_int_equal(fclose(pipe), 0);
    return NULL;
}

TEST_IN(set_up, tear_down, a_key_that_comes_while_files_are_read_is_not_missed)
{
    struct certs *certs = *state;
    struct net_tls *tls = certs_tls(certs, CLUSTER_ONE, "broker", "broker-1");
    const char *path = tls->file[TLS_KEY];
    char next[2 * CERTS_PATH_BYTES];
    struct swap swap = {.path = path, .next = next};
    FILE *key = fopen(path, "re");
    assert_non_null(key);
    assert_true(fread(swap.old_key, 1, sizeof(swap.old_key) - 1, key) > 0);
    assert_int_equal(fclose(key), 0);
    certs_make(certs, "broker-1", "spiffe://" CLUSTER_ONE "/broker/broker-1", today);
    (void)snprintf(next, sizeof(next), "%s/next.key", certs->dir);
    assert_int_equal(rename(path, next), 0);
    assert_int_equal(mkfifo(path, 0600), 0);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, swap_key, &swap), 0);
    struct error error = {0};
    assert_int_equal(net_tls_reload(tls, &error), STATUS_INVALID);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(net_tls_is_changed(tls));
    assert_int_equal(net_tls_reload(tls, &error), STATUS_OK);
    assert_false(net_tls_is_changed(tls));
    net_tls_close(tls);
}
