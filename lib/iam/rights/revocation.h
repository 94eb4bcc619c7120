/* Whether a certificate or a person's role session is revoked. Pure, on the rights' home thread.
 *
 * A certificate is known by its owner's name and its serial number, which its CA has signed. A hash
 * would not do: whoever has a certificate can rewrite its ECDSA signature, and it stays valid.
 *
 * The row "ann/4F0A" records one certificate. The row "ann" revokes all of that name that were issued
 * before, but none of a broker or controller, since a standby's servers have the same names. A recorded
 * certificate counts as issued when it was recorded, and any other when its validity begins. */
#pragma once

#include "base/certificate.h"
#include "lib/iam/rights/rights.h"

enum {
    REVOCATION_NAME_BYTES = NODE_NAME_BYTES + CERTIFICATE_SERIAL_BYTES,
    REVOCATION_PERSON_BYTES = 256
};

void revocation_row_name(const struct certificate *certificate, char out[REVOCATION_NAME_BYTES]);
/* The name of a person's row. */
void revocation_person(const char *person, char out[REVOCATION_PERSON_BYTES]);
bool certificate_is_of_server(const struct certificate *certificate);

/* When it was revoked, in cluster time; 0: it is not. */
uint64_t revocation_of_certificate(const struct rights *rights,
                                   const struct certificate *certificate);
/* Tells the watcher that it was presented. `request` says from where and when. */
void revocation_note(struct rights *rights, struct rights_request request,
                     const struct certificate *certificate);

/* Of a role session: whether its person, or one of the session's name, has lost their sessions since
 * signing in. */
bool revocation_ends_session(const struct rights *rights, const struct rights_caller *caller);
