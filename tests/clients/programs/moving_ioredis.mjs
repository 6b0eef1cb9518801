// ioredis with one address. `node moving_ioredis.mjs PORT NOTIFICATIONS`: see test_sentinel_clients.py.
// For each line, it prints the port of the node that answers, or 0 if it has no connection.
import readline from 'node:readline';
import { Redis } from 'ioredis';

const [port, maintNotifications] = process.argv.slice(2);
const redis = new Redis({ host: '127.0.0.1', port: Number(port), maintNotifications, maxRetriesPerRequest: 3 });
redis.on('error', () => {});
for await (const _ of readline.createInterface({ input: process.stdin })) {
  console.log(await redis.info('server').then((text) => /tcp_port:(\d+)/.exec(text)[1], () => '0'));
}
process.exit(0);
