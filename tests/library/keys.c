/* Access keys, IAM and the key ring. */
#include "tests/library/fixture.h"

static void on_keys(struct weir_key_list *keys, const struct weir_error *error, void *context)
{
    if (context != NULL && keys != NULL && keys->count > 0) {
        *(struct weir_key *)context = keys->keys[0];
    }
    weir_key_list_free(keys);
    on_done(error, NULL);
}

static void on_response(struct weir_rights_answer *answer, const struct weir_error *error,
                        void *context)
{
    *(struct weir_rights_answer **)context = answer;
    on_done(error, NULL);
}

static void on_ring(struct weir_ring_key_list *keys, const struct weir_error *error, void *context)
{
    *(struct weir_ring_key_list **)context = keys;
    on_done(error, NULL);
}

static size_t key_count(void)
{
    struct weir_key_list *keys;
    OK(weir_key_list(client, 0, &keys, &why));
    size_t count = keys->count;
    weir_key_list_free(keys);
    return count;
}

static enum weir_status sign_in(const struct weir_key *key)
{
    const struct weir_credentials credentials = {.access_key_id = key->id,
                                                 .secret_access_key = key->secret};
    struct weir_options options;
    struct weir_client *user;
    struct weir_identity *identity = NULL;
    OK(weir_options_from_env(&options, &why));
    OK(weir_client_open_as(&options, &credentials, &user, &why));
    enum weir_status status = weir_identity_get(user, NULL, 0, 0, &identity, &why);
    assert_true(status != WEIR_OK || strcmp(identity->name, key->name) == 0);
    weir_identity_free(identity);
    weir_client_close(user);
    return status;
}

CASE(an_access_key_works_until_it_is_disabled)
{
    struct weir_key first, second = {0}, listed = {0};
    struct weir_key_session session;
    size_t before = key_count();
    OK(weir_key_create(client, "first", 0, &first, &why));
    OK(awaited(weir_key_create_async(client, "second", 0, on_keys, &second)));
    assert_int_equal(key_count(), before + 2);
    OK(awaited(weir_key_list_async(client, 0, on_keys, &listed)));
    assert_true(listed.id[0] != '\0' && listed.secret[0] == '\0');
    OK(weir_key_session_make(first.id, first.secret, "us-east-1", 900, &session, &why));
    assert_true(session.token[0] != '\0' && session.expires_ms > first.created_ms);
    while (sign_in(&second) != WEIR_OK) {
        pause_or_fail();
    }
    OK(weir_key_enable(client, second.id, false, 0, &why));
    while (sign_in(&second) != WEIR_DENIED) {
        pause_or_fail();
    }
    OK(weir_key_delete(client, first.id, 0, &why));
    OK(awaited(weir_key_delete_async(client, second.id, 0, on_keys, NULL)));
    assert_int_equal(key_count(), before);
}

CASE(an_iam_request_gets_its_response)
{
    struct weir_rights_answer *response = NULL;
    OK(awaited(weir_rights_async(client, "Action=CreateGroup&GroupName=readers", 0, on_response,
                                 &response)));
    assert_int_equal(response->http, 200);
    assert_non_null(strstr(response->json, "readers"));
    weir_rights_answer_free(response);
}

CASE(an_iam_request_takes_effect_if_its_response_is_not_wanted)
{
    struct weir_rights_answer *response = NULL;
    OK(weir_rights(client, "Action=CreateGroup&GroupName=writers", 0, NULL, &why));
    OK(weir_rights(client, "Action=GetGroup&GroupName=writers", 0, &response, &why));
    assert_int_equal(response->http, 200);
    weir_rights_answer_free(response);
}

CASE(a_text_that_is_no_token_gets_no_role)
{
    const struct weir_web_identity_request request = {
        .role_arn = "arn:aws:iam::000000000000:role/any", .session_name = "ann", .token = "a&b=c"};
    struct weir_rights_answer *response = NULL;
    OK(weir_assume_role_with_web_identity(client, &request, 0, &response, &why));
    assert_int_equal(response->http, 400);
    assert_non_null(strstr(response->json, "InvalidIdentityToken"));
    weir_rights_answer_free(response);
}

CASE(a_key_of_the_ring_is_rotated)
{
    const struct weir_ring_request create = {.action = WEIR_RING_CREATE, .alias = "alias/rotated"};
    const struct weir_ring_request rotate = {.action = WEIR_RING_ROTATE, .key = "alias/rotated"};
    struct weir_ring_key_list *created, *rotated = NULL;
    OK(weir_ring(client, &create, 0, &created, &why));
    OK(awaited(weir_ring_async(client, &rotate, 0, on_ring, &rotated)));
    assert_int_equal(rotated->keys[0].version, created->keys[0].version + 1);
    weir_ring_key_list_free(created);
    weir_ring_key_list_free(rotated);
}
