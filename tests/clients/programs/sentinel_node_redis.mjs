// node-redis, set up for Sentinel. `node sentinel_node_redis.mjs HOST:PORT...`: see test_sentinel_clients.py.
// It only subscribes, so nothing but the sentinel's events can tell it that its master has gone.
// It prints a line for each message.
import { createSentinel } from 'redis';

const sentinelRootNodes = process.argv.slice(2).map((address) => address.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
const sentinel = createSentinel({ name: 'any', sentinelRootNodes });
sentinel.on('error', () => {});
await sentinel.connect();
await sentinel.subscribe('news', (message) => console.log(message));
