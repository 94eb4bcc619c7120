"""The encryption of the archive's objects, written from lib/archive_file/cipher.h, for tests that look into objects or alter them."""
import hmac
import os
import re
import struct
import uuid

CHUNK, HEAD, TAG = 16384, 24, 16
STORED_CHUNK = HEAD + CHUNK + TAG
_keys = {}  # by their IDs: all that a cluster was seen with, since a rotation removes the old one from its file


def _derive(key, use, size=32):
    """HKDF-SHA256 without a salt."""
    return hmac.digest(hmac.digest(bytes(32), key, "sha256"), use.encode() + b"\x01", "sha256")[:size]


def _cipher(cluster, path, key_id):
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # pylint: disable=import-outside-toplevel
    cluster_id, name = re.search(r"([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})/(.*)", str(path)).groups()
    with open(os.path.join(cluster.dir, "cluster-key"), encoding="ascii") as file:
        keys = [bytes.fromhex(line) for line in file if line.strip() and not line.startswith("#")]
    _keys.update((_derive(key, "weir cluster key id", 4), key) for key in keys)
    key = _keys[bytes(key_id[::-1])]
    archive_key = _derive(_derive(key, "weir cluster key for other uses"), f"archive of {uuid.UUID(cluster_id).hex}")
    return AESGCM(hmac.digest(archive_key, name.encode(), "sha256"))


def is_encrypted(body):
    return body[4:7] == b"WEC"


def plaintext(cluster, path, body):
    """`path` has the cluster's UUID and the object's name. Damaged chunks are left out, and an object that is not encrypted stays."""
    from cryptography.exceptions import InvalidTag  # pylint: disable=import-outside-toplevel
    if not is_encrypted(body or b""):
        return body or b""
    cipher, parts = _cipher(cluster, path, body[8:12]), []
    for number, at in enumerate(range(0, len(body), STORED_CHUNK)):
        chunk = body[at:at + STORED_CHUNK]
        try:
            parts.append(cipher.decrypt(chunk[12:HEAD], chunk[HEAD:], chunk[4:HEAD] + struct.pack("<Q", number)))
        except InvalidTag:
            continue
    return b"".join(parts)


def names_with(cluster, store, bucket, text):
    """The objects of an archive in a mock store that have the text."""
    return [name for name, body in store.named_bodies(bucket).items() if text.encode() in plaintext(cluster, name, body)]


def altered(cluster, path, body, plain):
    """The object `body` with another plaintext, as somebody with the cluster key could write it. It lacks the checksums."""
    cipher, chunks = _cipher(cluster, path, body[8:12]), []
    for number, at in enumerate(range(0, len(plain), CHUNK)):
        head = b"WEC" + bytes([at + CHUNK >= len(plain)]) + body[8:12] + os.urandom(12)
        chunks.append(bytes(4) + head + cipher.encrypt(head[8:], plain[at:at + CHUNK], head + struct.pack("<Q", number)))
    return b"".join(chunks)


def flipped(body, place):
    """With one wrong bit at this place of its plaintext."""
    at = place // CHUNK * STORED_CHUNK + HEAD + place % CHUNK
    return body[:at] + bytes([body[at] ^ 1]) + body[at + 1:]
