"""Django's cache, by one of its backends for memcached. `django_memcached.py BACKEND HOST:PORT HOST:PORT`"""

import sys

from django.conf import settings
from django.core.cache import caches

backend, *servers = sys.argv[1:]
# With memcached, these two would find none of each other's keys.
settings.configure(CACHES={
    name: {"BACKEND": f"django.core.cache.backends.memcached.{backend}", "LOCATION": server}
    for name, server in zip(("default", "other"), servers)})
ours, theirs = caches["default"], caches["other"]

people = {f"person:{number}": {"number": number} for number in range(50)}
assert ours.set_many(people, timeout=600) == []
assert theirs.get_many(people) == people
theirs.delete_many(list(people)[10:])
assert len(ours.get_many(people)) == 10

assert ours.add("logins", 1) and not theirs.add("logins", 7)
assert theirs.incr("logins") == 2 and ours.decr("logins", 5) == 0 and theirs.get("logins") == 0
try:
    ours.incr("nobody")
    raise AssertionError("a key that is not there was incremented")
except ValueError:
    pass
assert ours.get_or_set("expensive", lambda: "result") == theirs.get("expensive") == "result"
assert ours.incr_version("expensive") == 2 and theirs.get("expensive", version=2) == "result"
assert theirs.touch("logins", 60) and not theirs.touch("nobody", 60)
ours.set("next-year", "kept", timeout=365 * 86400)  # Django sends a Unix time
assert theirs.get("next-year") == "kept"
ours.set("next-year", "gone", timeout=0)
assert theirs.get("next-year") is None
ours.clear()
assert theirs.get("logins") is None
