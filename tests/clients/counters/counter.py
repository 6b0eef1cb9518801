"""redis-py, and Celery, which adds a job instead. The protocol is in tests/cluster/support/counters.py."""

import sys

import redis
from redis.cluster import ClusterNode
from redis.sentinel import Sentinel

client, mode, settings, *words = sys.argv[1:]
addresses = [(word.split(":")[0], int(word.split(":")[1])) for word in words]
timeouts, quick = {}, None
if settings == "timeouts":
    timeouts = {"socket_timeout": 3, "socket_connect_timeout": 1}
    quick = {"socket_timeout": 0.5}


def redis_py():
    if mode == "plain":
        host, port = addresses[0]
        return redis.Redis(host, port, **timeouts).incr
    if mode == "sentinel":
        return Sentinel(addresses, sentinel_kwargs=quick, **timeouts).master_for("mymaster").incr
    return redis.RedisCluster(startup_nodes=[ClusterNode(*each) for each in addresses], **timeouts).incr


def celery():
    from celery import Celery
    app = Celery(broker=";".join(f"sentinel://{word}" for word in words))
    app.conf.broker_transport_options = {"master_name": "mymaster"}
    if timeouts:
        app.conf.broker_transport_options.update(socket_timeout=2, socket_connect_timeout=0.5)

    def add_job(key):
        with app.producer_or_acquire() as producer:
            app.send_task("report", queue=key, producer=producer)
            return producer.channel.client.llen(key)

    return add_job


increment = celery() if client == "Celery" else redis_py()
for line in sys.stdin:
    try:
        print(increment(line.strip()), flush=True)
    except Exception as error:
        print(ascii(error), flush=True)
