"""Sends transactions and pipelines, and reads their replies."""

from torc_cluster import encode

ABORTED = "EXECABORT Transaction discarded because of previous errors."
ACCOUNTS = [f"account:{number}" for number in range(8)]


def exchange(raw, requests):
    """The replies, errors as their text."""
    raw.send(b"".join(encode(*words) for words in requests))
    replies = [raw.reply() for _ in requests]
    return [str(reply) if isinstance(reply, Exception) else reply for reply in replies]


def transaction(raw, *commands):
    """The reply to EXEC."""
    requests = [("MULTI",), *commands, ("EXEC",)]
    raw.send(b"".join(encode(*words) for words in requests))
    return [raw.reply() for _ in requests][-1]
