#include "lib/topics/envelope.h"

#include "tests/support/test.h"

#define TIME        "2024-02-29T23:59:58.007Z"
#define UNSUBSCRIBE "https://weir:4567/?Action=Unsubscribe&SubscriptionArn=arn:t:s"
#define CONFIRM     "https://weir:4567/?Action=ConfirmSubscription&TopicArn=arn:t&Token=abc"
#define CERTIFICATE "https://weir:4567/SimpleNotificationService-c1.pem"

static struct envelope plain(void)
{
    return (struct envelope){.message_id = "id",
                             .topic_arn = "arn:t",
                             .timestamp_ms = 1709251198007,
                             .message = bytes_of_string("a\n\"é\""),
                             .subscription_arn = "arn:t:s",
                             .base_url = "https://weir:4567/",
                             .certificate_id = "c1"};
}

/* With ' for ". */
static const char *text_of(enum status status, struct buf *buf)
{
    static char text[1024];
    assert_int_equal(status, STATUS_OK);
    assert_true(buf->size < sizeof(text));
    for (size_t i = 0; i < buf->size; i++) {
        text[i] = (char)(buf->data[i] == '"' ? '\'' : buf->data[i]);
    }
    text[buf->size] = '\0';
    buf_release(buf);
    return text;
}

static const char *written(const struct envelope *envelope, enum envelope_form form)
{
    struct buf out = {0};
    return text_of(envelope_write(envelope, form, &out), &out);
}

static const char *signed_text(const struct envelope *envelope)
{
    struct buf out = {0};
    return text_of(envelope_signed_text(envelope, &out), &out);
}

TEST(a_notification_leaves_out_what_it_does_not_have)
{
    const struct envelope e = plain();
    assert_string_equal(written(&e, ENVELOPE_PLAIN),
                        "{'Type':'Notification','MessageId':'id','TopicArn':'arn:t',"
                        "'Message':'a\\n\\'é\\'','Timestamp':'" TIME "',"
                        "'UnsubscribeURL':'" UNSUBSCRIBE "'}");
    assert_string_equal(signed_text(&e), "Message\na\n'é'\nMessageId\nid\nTimestamp\n" TIME
                                         "\nTopicArn\narn:t\nType\nNotification\n");
}

TEST(subject_attributes_sequence_number_and_signature_are_written)
{
    char name[] = "b", type[] = "Binary.gif", replayed[] = "Replayed";
    Weir__QueueAttribute binary = {.name = name, .type = type, .value = {2, (uint8_t[]){0, 255}}};
    Weir__QueueAttribute forged = {.name = replayed, .type = type};
    struct envelope e = plain();
    e.subject = bytes_of_string("s");
    e.attributes = (Weir__QueueAttribute *[]){&binary, &forged};
    e.attribute_count = 2;
    e.is_replayed = true;
    e.sequence_number = 10000000000000000001U;
    e.signature = bytes_of_string("sig");
    e.signature_version = 2;
    assert_string_equal(strstr(written(&e, ENVELOPE_PLAIN), "'Subject'"),
                        "'Subject':'s','Message':'a\\n\\'é\\'','Timestamp':'" TIME "',"
                        "'SequenceNumber':'10000000000000000001','SignatureVersion':'2',"
                        "'Signature':'c2ln','SigningCertURL':'" CERTIFICATE "',"
                        "'UnsubscribeURL':'" UNSUBSCRIBE "','MessageAttributes':{"
                        "'b':{'Type':'Binary.gif','Value':'AP8='},"
                        "'Replayed':{'Type':'String','Value':'true'}}}");
    assert_non_null(strstr(signed_text(&e), "\nid\nSubject\ns\nTimestamp\n"));
}

TEST(a_function_gets_an_event_with_its_own_spelling)
{
    struct envelope e = plain();
    e.message = bytes_of_string("");
    e.signature = bytes_of_string("sig");
    assert_string_equal(written(&e, ENVELOPE_LAMBDA),
                        "{'Records':[{'EventSource':'aws:sns','EventVersion':'1.0',"
                        "'EventSubscriptionArn':'arn:t:s','Sns':{'Type':'Notification',"
                        "'MessageId':'id','TopicArn':'arn:t','Subject':null,'Message':'',"
                        "'Timestamp':'" TIME "','SignatureVersion':'1','Signature':'c2ln',"
                        "'SigningCertUrl':'" CERTIFICATE "','UnsubscribeUrl':'" UNSUBSCRIBE "',"
                        "'MessageAttributes':{}}}]}");
}

TEST(a_request_for_confirmation_signs_its_url_and_does_not_reveal_the_subscription)
{
    struct envelope e = plain();
    e.type = ENVELOPE_SUBSCRIPTION_CONFIRMATION;
    e.token = "abc";
    assert_non_null(strstr(written(&e, ENVELOPE_PLAIN), "'SubscribeURL':'" CONFIRM "'"));
    assert_null(strstr(written(&e, ENVELOPE_PLAIN), "arn:t:s"));
    assert_string_equal(strstr(signed_text(&e), "MessageId"),
                        "MessageId\nid\nSubscribeURL\n" CONFIRM "\nTimestamp\n" TIME
                        "\nToken\nabc\nTopicArn\narn:t\nType\nSubscriptionConfirmation\n");
}
