/* Logins of the key AKIDEXAMPLE with the secret "secret". Python's hashlib computed those of SCRAM,
 * for noise of zeros. AWS's signer for Python made the URL, with the session token "a/b+c=". */
#pragma once

#include "broker/kafka/access/sasl.h"
#include "lib/aws/sigv4.h"

#define SIGNED_MS    UINT64_C(1440938160000) /* 2015-08-30T12:36:00Z */
#define CLIENT_FIRST "n,,n=AKIDEXAMPLE,r=abc"
#define SERVER_FIRST                                                                             \
    "r=abcAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA,s=ljOKTYZvqt2QU8pCI8hGd6W8itQA8qszUD42gRx1yOA=,i=409" \
    "6"
#define CLIENT_FINAL                                                                             \
    "c=biws,r=abcAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA,p=WFELyxPcEaAIfZQi3w1Pd63WyNi/U4Ey8j5bGZH4OU3" \
    "Wiwbj0eGUpo/ZhdiLsCGWNxeT12Th6f3xv+1pxQuf8A=="
#define SERVER_FINAL \
    "v=KaxyYJzncCOuhBGlh7hFY9LF3lMBdTVCLujtJpb5t2kv/m0ln7zsRFQxUwT3e5+Q3hBx8DJeLji1WHsqSeWkcA=="
#define CLIENT_FINAL_OF_OLD_LIBRDKAFKA                                                           \
    "c=biws,r=abcabcAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA,p=lo/vgRbvncv3vMbUzruo57K5LxGHoJA4ACZJQ88y" \
    "AjCgmthSwxaAxdqK8AzWVBgp4KwQDkMy2PntMk8nADGVGg=="
#define CLIENT_FINAL_WITH_ANOTHER_NONCE                                                          \
    "c=biws,r=abc,p=ovlgDhEYUdpbtSeODAX8CHxPJyNrDLwPyHsiWmpFge9Vrydy4998Dm9HvXXh0Zl/xojxXbnr6Zv" \
    "7htx2JuOixA=="
#define SIGNED_URL                                                                               \
    "https://kafka.us-east-1.amazonaws.com/?Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4" \
    "-HMAC-SHA256&X-Amz-Credential=AKIDEXAMPLE%2F20150830%2Fus-east-1%2Fkafka-cluster%2Faws4_re" \
    "quest&X-Amz-Date=20150830T123600Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host&X-Amz-Securit" \
    "y-Token=a%2Fb%2Bc%3D&X-Amz-Signature=9131f73a221985154d7c0ea231be86fdcca6cbce25185a89d1383" \
    "e7ecd426bfc&User-Agent=aws-msk-iam-sasl-signer-python%2F1.0.2"

static inline enum sigv4_key example_key(const char *access_key, const char *date,
                                         struct bytes token, uint8_t key[SIGV4_KEY_BYTES],
                                         char principal[SIGV4_PRINCIPAL_BYTES], void *data)
{
    (void)token;
    (void)data;
    memcpy(principal, "ann", sizeof("ann"));
    return strcmp(access_key, "AKIDEXAMPLE") == 0 &&
                   signing_key_derive(bytes_of_string("secret"), date, "us-east-1",
                                      SIGNING_KAFKA_NAME, key) == STATUS_OK
               ? SIGV4_KEY_FOUND
               : SIGV4_KEY_UNKNOWN;
}

static inline struct sigv4_rules example_rules(uint64_t now_ms)
{
    return (struct sigv4_rules){.region = "us-east-1",
                                .service = SIGNING_KAFKA_NAME,
                                .now_ms = now_ms,
                                .skew_ms = SIGV4_SKEW_DEFAULT_MS,
                                .lookup = example_key};
}
