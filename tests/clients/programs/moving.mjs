// node-redis with its defaults, and one address. `node moving.mjs PORT`: see test_sentinel_clients.py.
// Any error of a command, and any broken connection, ends it.
import readline from 'node:readline';
import { createClient } from 'redis';

const redis = await createClient({ url: `redis://127.0.0.1:${process.argv[2]}` }).connect();
let count = 0;
(async () => {
  while (await redis.incr('count') === ++count);
  throw new Error('a write was lost or repeated');
})();
for await (const line of readline.createInterface({ input: process.stdin })) {
  await redis.sAdd('node-redis', line);
  console.log(/tcp_port:(\d+)/.exec(await redis.info('server'))[1]);
}
process.exit(0);
