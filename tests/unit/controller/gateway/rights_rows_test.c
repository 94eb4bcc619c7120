/* A broker takes a reply that ends well for all users and policies. */
#include "controller/context/rights.h"
#include "controller/gateway/requests.h"
#include "controller/gateway/rights.h"
#include "tests/support/test.h"

enum { USERS = 20000, KEYS_SINCE = 5 };

static struct scene {
    struct rights *rights;
    size_t parts, failing_part, rows;
    enum status end;
} scene;

const Weir__ClusterSettings *watch_settings(const struct watch *watch)
{
    static const Weir__ClusterSettings settings = {.rights_version = KEYS_SINCE + 1};
    (void)watch;
    return &settings;
}

struct rights *rights_now(struct controller *c)
{
    (void)c;
    return scene.rights;
}

uint64_t rights_keys_since(const struct controller *c)
{
    (void)c;
    return KEYS_SINCE;
}

void db_rights_each(struct db *db, uint64_t version,
                    void (*visit)(const Weir__RightsRow *row, void *context), void *context)
{
    (void)db;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    row.kind = WEIR__RIGHTS_ROW__KIND__USER;
    row.version = version + 1;
    for (int i = 0; i < USERS; i++) {
        visit(&row, context);
    }
}

enum status session_reply_more(struct session_call *call, struct session_payload payload)
{
    (void)call;
    scene.rows += ((const Weir__RightsRows *)payload.body)->n_rows;
    return ++scene.parts == scene.failing_part ? STATUS_BUSY : STATUS_OK;
}

void session_reply(struct session_call *call, struct session_payload payload)
{
    scene.end = session_reply_more(call, payload);
}

void session_reply_error(struct session_call *call, enum status status, const char *hint,
                         const char *format, ...)
{
    (void)call;
    (void)hint;
    (void)format;
    scene.end = status;
}

void reply_no_memory(struct session_call *call)
{
    (void)call;
    scene.end = STATUS_NO_MEMORY;
}

static enum status fetch(uint64_t version, size_t failing_part)
{
    static struct controller controller;
    Weir__GetRights request = WEIR__GET_RIGHTS__INIT;
    Weir__RightsRow key = WEIR__RIGHTS_ROW__INIT;
    key.kind = WEIR__RIGHTS_ROW__KIND__KEY;
    request.version = version;
    scene = (struct scene){
        .rights = rights_new(), .failing_part = failing_part, .end = STATUS_UNCERTAIN};
    assert_int_equal(rights_take(scene.rights, &key), STATUS_OK);
    handle_get_rights(&controller, &(struct session_call){0}, &request);
    rights_free(scene.rights);
    return scene.end;
}

TEST(a_reply_has_all_rows_or_ends_with_an_error)
{
    assert_int_equal(fetch(0, 0), STATUS_OK);
    assert_int_equal(scene.rows, USERS + 1);
    assert_int_equal(fetch(0, 2), STATUS_BUSY);
}

TEST(changed_keys_are_sent_although_the_broker_has_not_asked_for_them)
{
    assert_int_equal(fetch(KEYS_SINCE - 1, 0), STATUS_OK);
    assert_int_equal(scene.rows, USERS + 1);
    assert_int_equal(fetch(KEYS_SINCE, 0), STATUS_OK);
    assert_int_equal(scene.rows, USERS);
}
