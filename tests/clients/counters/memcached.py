"""pymemcache, pylibmc, and Django's cache. The protocol is in tests/cluster/support/counters.py."""

import sys

import pylibmc
import pymemcache.serde

client, protocol, _, *servers = sys.argv[1:]
PYMEMCACHE = {"connect_timeout": 1, "timeout": 3, "retry_attempts": 0}
PYLIBMC = {"cas": True, "ketama": True, "remove_failed": 1, "failure_limit": 1, "dead_timeout": 60}


def swapping(cache):
    def increment(key):
        old, token = cache.gets(key) or (None, None)
        new = {"count": old["count"] + 1 if old else 1}
        assert cache.cas(key, new, token) if old else cache.add(key, new), "not stored"
        return new["count"]

    return increment


def django_cache():
    """It has no compare-and-swap."""
    from django.conf import settings
    from django.core.cache import caches
    settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.memcached.PyMemcacheCache",
                                           "LOCATION": servers, "OPTIONS": PYMEMCACHE}})
    cache = caches["default"]

    def increment(key):
        new = {"count": cache.get(key, {"count": 0})["count"] + 1}
        assert cache.set_many({key: new}) == [], "not stored"
        return new["count"]

    return increment


if client == "Django":
    increment = django_cache()
elif client == "pymemcache":
    increment = swapping(pymemcache.HashClient(servers, serde=pymemcache.serde.pickle_serde,
                                               default_noreply=False, **PYMEMCACHE))
else:
    increment = swapping(pylibmc.Client(servers, binary=protocol == "binary", behaviors=PYLIBMC))
for line in sys.stdin:
    try:
        print(increment(line.strip()), flush=True)
    except Exception as error:
        print(ascii(error), flush=True)
