#include "broker/gateway/keys/keys.h"

#include <stdlib.h>

#include "tests/support/test.h"

enum { NOON_MS = 43200000 }; /* of 1970-01-01 … */
#define DAY_MS UINT64_C(86400000)
static const uint64_t today_ms = 10 * DAY_MS + NOON_MS; /* … and of 1970-01-11 */

/* An answer with the keys named, each with the days of `wall_ms`. */
struct answer {
    Weir__SigningKeys reply;
    Weir__SigningKeys__Key key[4], *keys[4];
    Weir__SigningKeys__Day day[4][KEYS_DAYS], *days[4][KEYS_DAYS];
    Weir__SigningKeys__Token token, *tokens[1];
    char dates[KEYS_DAYS][SIGV4_DATE_BYTES];
    uint8_t bytes[4][KEYS_DAYS][SIGV4_KEY_BYTES], token_bytes[TOKEN_KEY_BYTES];
};

static struct answer *answer(uint64_t version, uint64_t wall_ms, size_t count, char *const *ids)
{
    static struct answer a;
    static char owner[] = "joe";
    memset(&a, 0, sizeof(a));
    weir__signing_keys__init(&a.reply);
    keys_dates(wall_ms, a.dates);
    for (size_t i = 0; i < count; i++) {
        weir__signing_keys__key__init(&a.key[i]);
        a.key[i].id = ids[i];
        a.key[i].principal = owner;
        a.key[i].n_days = KEYS_DAYS;
        a.key[i].days = a.days[i];
        for (size_t d = 0; d < KEYS_DAYS; d++) {
            a.bytes[i][d][0] = (uint8_t)(16 * i + d);
            weir__signing_keys__day__init(&a.day[i][d]);
            a.day[i][d].date = a.dates[d];
            a.day[i][d].key = (ProtobufCBinaryData){SIGV4_KEY_BYTES, a.bytes[i][d]};
            a.days[i][d] = &a.day[i][d];
        }
        a.keys[i] = &a.key[i];
    }
    weir__signing_keys__token__init(&a.token);
    a.token.id = 7;
    a.token.key = (ProtobufCBinaryData){TOKEN_KEY_BYTES, a.token_bytes};
    a.tokens[0] = &a.token;
    a.reply.version = version;
    a.reply.keys = a.keys;
    a.reply.n_keys = count;
    a.reply.tokens = a.tokens;
    a.reply.n_tokens = 1;
    return &a;
}

static char key_a[] = "WEIRA", key_b[] = "WEIRB", key_c[] = "WEIRC";

static enum sigv4_key look(struct keys *keys, const char *id, const char *date, uint8_t *out_first)
{
    uint8_t key[SIGV4_KEY_BYTES] = {0xff};
    char principal[SIGV4_PRINCIPAL_BYTES] = "";
    enum sigv4_key found = keys_signing_key(keys, SIGNING_KINESIS, id, date, key, principal);
    assert_string_equal(principal, found == SIGV4_KEY_FOUND ? "joe" : "");
    *out_first = key[0];
    return found;
}

TEST(a_key_is_found_by_id_and_day)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a, key_c};
    uint8_t first;
    assert_int_equal(look(keys, key_a, "19700111", &first), SIGV4_KEY_UNAVAILABLE);
    assert_null(keys_tokens(keys));
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 2, ids)->reply), STATUS_OK);
    assert_int_equal(look(keys, key_a, "19700110", &first), SIGV4_KEY_FOUND);
    assert_int_equal(first, 0);
    assert_int_equal(look(keys, key_c, "19700111", &first), SIGV4_KEY_FOUND);
    assert_int_equal(first, 17);
    assert_int_equal(look(keys, key_c, "19700112", &first), SIGV4_KEY_FOUND);
    assert_int_equal(look(keys, key_c, "19700113", &first), SIGV4_KEY_UNAVAILABLE);
    assert_int_equal(look(keys, key_b, "19700111", &first), SIGV4_KEY_UNKNOWN);
    assert_int_equal(look(keys, "", "19700111", &first), SIGV4_KEY_UNKNOWN);
    assert_int_equal(keys_tokens(keys)->count, 1);
    assert_int_equal(keys_tokens(keys)->keys[0].id, 7);
    keys_free(keys);
}

static enum sigv4_key look_session(const struct keys *keys, const char *access_key,
                                   const char *text, uint64_t now_ms, uint8_t key[SIGV4_KEY_BYTES])
{
    char principal[SIGV4_PRINCIPAL_BYTES] = "";
    const struct session_scope scope = {.access_key = access_key,
                                        .date = "19700112",
                                        .region = "us-east-1",
                                        .token = bytes_of_string(text),
                                        .now_ms = now_ms};
    enum sigv4_key found = keys_session_key(keys, &scope, key, principal);
    assert_string_equal(principal, found == SIGV4_KEY_FOUND ? "joe" : "");
    return found;
}

TEST(temporary_credentials_are_their_owners)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a}, *others[] = {key_b};
    const uint8_t owners_key[SIGV4_KEY_BYTES] = {1}; /* of the 11th, as answer() has it */
    const uint8_t noise[TEMPORARY_NOISE_BYTES] = {0};
    uint64_t end_ms = today_ms + DAY_MS / 2 + 3600000;
    struct session_token token = {.owner = "WEIRA", .date = "19700111", .expires_s = end_ms / 1000};
    char text[SESSION_TOKEN_BYTES], secret[TEMPORARY_SECRET_BYTES];
    uint8_t key[SIGV4_KEY_BYTES], expected[SIGV4_KEY_BYTES];
    session_token_make(&token, noise, text);
    assert_int_equal(session_secret(owners_key, bytes_of_string(text), secret), STATUS_OK);
    assert_int_equal(
        signing_key_derive(bytes_of_string(secret), "19700112", "us-east-1", "kinesis", expected),
        STATUS_OK);
    assert_int_equal(look_session(keys, token.access_key, text, today_ms, key),
                     SIGV4_KEY_UNAVAILABLE);
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 1, ids)->reply), STATUS_OK);
    assert_int_equal(look_session(keys, token.access_key, text, end_ms - 1, key), SIGV4_KEY_FOUND);
    assert_memory_equal(key, expected, sizeof(key));
    assert_int_equal(look_session(keys, token.access_key, text, end_ms, key), SIGV4_KEY_EXPIRED);
    assert_int_equal(look_session(keys, key_a, text, today_ms, key), SIGV4_KEY_UNKNOWN);
    assert_int_equal(look_session(keys, token.access_key, "t", today_ms, key), SIGV4_KEY_UNKNOWN);
    /* The owner's key is disabled. */
    assert_int_equal(keys_take(keys, &answer(4, today_ms, 1, others)->reply), STATUS_OK);
    assert_int_equal(look_session(keys, token.access_key, text, today_ms, key), SIGV4_KEY_UNKNOWN);
    keys_free(keys);
}

/* Whoever makes credentials may write any end into their token. */
TEST(temporary_credentials_end_a_day_after_theirs)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a};
    const uint8_t noise[TEMPORARY_NOISE_BYTES] = {0};
    static const char *const owners[] = {"WEIRA", "WEIRB"}; /* one that there is, and none */
    uint8_t key[SIGV4_KEY_BYTES];
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 1, ids)->reply), STATUS_OK);
    for (size_t i = 0; i < 2; i++) {
        char text[SESSION_TOKEN_BYTES];
        struct session_token old = {.date = "19700109", .expires_s = 9999999999};
        struct session_token early = {.date = "19700113", .expires_s = 9999999999};
        memcpy(old.owner, owners[i], 6);
        memcpy(early.owner, owners[i], 6);
        session_token_make(&old, noise, text);
        assert_int_equal(look_session(keys, old.access_key, text, today_ms, key),
                         SIGV4_KEY_EXPIRED);
        session_token_make(&early, noise, text);
        assert_int_equal(look_session(keys, early.access_key, text, today_ms, key),
                         SIGV4_KEY_UNKNOWN);
    }
    keys_free(keys);
}

TEST(keys_are_due_with_another_version_and_when_a_day_begins)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a, key_b};
    uint8_t first;
    assert_true(keys_are_due(keys, 0, today_ms));
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 2, ids)->reply), STATUS_OK);
    assert_false(keys_are_due(keys, 3, today_ms));
    assert_true(keys_are_due(keys, 4, today_ms));
    assert_true(keys_are_due(keys, 2, today_ms)); /* restored controllers */
    assert_false(keys_are_due(keys, 3, today_ms + DAY_MS / 2 - 1));
    assert_true(keys_are_due(keys, 3, today_ms + DAY_MS / 2));
    /* Nobody answers: tomorrow's keys are here. */
    assert_int_equal(look(keys, key_a, "19700112", &first), SIGV4_KEY_FOUND);
    assert_int_equal(keys_take(keys, &answer(3, today_ms + DAY_MS, 2, ids)->reply), STATUS_OK);
    assert_false(keys_are_due(keys, 3, today_ms + DAY_MS));
    assert_int_equal(look(keys, key_a, "19700110", &first), SIGV4_KEY_UNAVAILABLE);
    keys_free(keys);
}

TEST(a_key_that_is_not_in_the_answer_is_unknown_from_then_on)
{
    struct keys *keys = keys_new();
    char *both[] = {key_a, key_b}, *one[] = {key_b};
    uint8_t first;
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 2, both)->reply), STATUS_OK);
    assert_int_equal(keys_take(keys, &answer(4, today_ms, 1, one)->reply), STATUS_OK);
    assert_int_equal(look(keys, key_a, "19700111", &first), SIGV4_KEY_UNKNOWN);
    assert_int_equal(look(keys, key_b, "19700111", &first), SIGV4_KEY_FOUND);
    keys_free(keys);
}

TEST(controllers_without_a_cluster_key_know_no_access_key)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a};
    uint8_t first;
    keys_take_none(keys);
    assert_int_equal(look(keys, key_a, "19700111", &first), SIGV4_KEY_UNKNOWN);
    assert_true(keys_are_due(keys, 0, today_ms));
    /* One controller without it does not take away what another has told. */
    assert_int_equal(keys_take(keys, &answer(1, today_ms, 1, ids)->reply), STATUS_OK);
    keys_take_none(keys);
    assert_int_equal(look(keys, key_a, "19700111", &first), SIGV4_KEY_FOUND);
    keys_free(keys);
}

TEST(a_malformed_answer_changes_nothing)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a, key_b}, *unsorted[] = {key_b, key_a}, *twice[] = {key_a, key_a};
    char *other[] = {key_c};
    uint8_t first;
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 2, ids)->reply), STATUS_OK);
    assert_int_equal(keys_take(keys, &answer(4, today_ms, 2, unsorted)->reply), STATUS_INVALID);
    assert_int_equal(keys_take(keys, &answer(4, today_ms, 2, twice)->reply), STATUS_INVALID);
    struct answer *a = answer(4, today_ms, 1, other);
    a->day[0][1].key.len = 31;
    assert_int_equal(keys_take(keys, &a->reply), STATUS_INVALID);
    a = answer(4, today_ms, 1, other);
    a->token.key.len = 31;
    assert_int_equal(keys_take(keys, &a->reply), STATUS_INVALID);
    a = answer(4, today_ms, 1, other);
    static char date[] = "197001111";
    a->day[0][0].date = date;
    assert_int_equal(keys_take(keys, &a->reply), STATUS_INVALID);
    assert_int_equal(look(keys, key_a, "19700111", &first), SIGV4_KEY_FOUND);
    assert_int_equal(look(keys, key_c, "19700111", &first), SIGV4_KEY_UNKNOWN);
    assert_false(keys_are_due(keys, 3, today_ms));
    keys_free(keys);
}

TEST(a_verifier_stays_for_as_long_as_its_key)
{
    struct keys *keys = keys_new();
    char *ids[] = {key_a, key_b}, principal[SIGV4_PRINCIPAL_BYTES];
    const char *lacking[1];
    struct scram_verifier given = {{1}, {2}}, found;
    Weir__Verifiers__Verifier item = WEIR__VERIFIERS__VERIFIER__INIT, *items[] = {&item};
    Weir__Verifiers reply = WEIR__VERIFIERS__INIT;
    item.id = key_a;
    item.stored_key = (ProtobufCBinaryData){SCRAM_KEY_BYTES, given.stored_key};
    item.server_key = (ProtobufCBinaryData){SCRAM_KEY_BYTES, given.server_key};
    reply.verifiers = items;
    reply.n_verifiers = 1;
    assert_int_equal(keys_verifier(keys, key_c, &found, principal), SIGV4_KEY_UNAVAILABLE);
    assert_int_equal(keys_take(keys, &answer(3, today_ms, 2, ids)->reply), STATUS_OK);
    assert_int_equal(keys_verifier(keys, key_c, &found, principal), SIGV4_KEY_UNKNOWN);
    assert_int_equal(keys_verifier(keys, key_a, &found, principal), SIGV4_KEY_UNAVAILABLE);
    assert_int_equal(keys_without_verifier(keys, lacking, 1), 2);

    keys_take_verifiers(keys, &reply);
    assert_int_equal(keys_take(keys, &answer(4, today_ms, 2, ids)->reply), STATUS_OK);
    assert_int_equal(keys_verifier(keys, key_a, &found, principal), SIGV4_KEY_FOUND);
    assert_memory_equal(&found, &given, sizeof(given));
    assert_string_equal(principal, "joe");
    assert_int_equal(keys_without_verifier(keys, lacking, 1), 1);
    assert_string_equal(lacking[0], key_b);

    assert_int_equal(keys_take(keys, &answer(5, today_ms, 1, ids + 1)->reply), STATUS_OK);
    keys_take_verifiers(keys, &reply); /* a late answer */
    assert_int_equal(keys_verifier(keys, key_a, &found, principal), SIGV4_KEY_UNKNOWN);
    keys_free(keys);
}
