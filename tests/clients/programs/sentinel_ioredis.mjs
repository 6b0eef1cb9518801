// ioredis, set up for Sentinel. `node sentinel_ioredis.mjs HOST:PORT...`: see test_sentinel_clients.py.
import readline from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import Redis from 'ioredis';

const sentinels = process.argv.slice(2).map((address) => address.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
const redis = new Redis({ sentinels, name: 'any', socketTimeout: 2500, sentinelCommandTimeout: 500, disconnectTimeout: 500 });
redis.on('error', () => {});
for await (const line of readline.createInterface({ input: process.stdin })) {
  for (;;) {
    try {
      await redis.sadd('ioredis', line);
      console.log(/tcp_port:(\d+)/.exec(await redis.info('server'))[1]);
      break;
    } catch {
      await setTimeout(50);
    }
  }
}
process.exit(0);
