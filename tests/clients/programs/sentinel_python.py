"""redis-py or Celery, set up for Sentinel. `sentinel_python.py redis-py|celery HOST:PORT...`: see
test_sentinel_clients.py."""

import sys
import time

import celery
import kombu.exceptions
import redis.sentinel

library, *addresses = sys.argv[1:]
TIMEOUTS = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5}
sentinels = [(address.split(":")[0], int(address.split(":")[1])) for address in addresses]
master = redis.sentinel.Sentinel(sentinels, **TIMEOUTS).master_for("mymaster")
app = celery.Celery(broker=";".join(f"sentinel://{address}" for address in addresses))
app.conf.broker_transport_options = {"master_name": "mymaster", **TIMEOUTS}


def with_redis_py(line):
    master.sadd("redis-py", line)
    return master.info("server")["tcp_port"]


def with_celery(line):
    with app.producer_or_acquire() as producer:
        app.send_task("report", [line], producer=producer)
        return producer.channel.client.info("server")["tcp_port"]


for line in sys.stdin:
    while True:
        try:
            print((with_celery if library == "celery" else with_redis_py)(line.strip()), flush=True)
            break
        # Debian's kombu is older than its redis-py, and raises TypeError if it cannot connect.
        except (redis.RedisError, kombu.exceptions.OperationalError, TypeError):
            time.sleep(0.05)
