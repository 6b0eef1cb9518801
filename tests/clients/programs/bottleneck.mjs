// Bottleneck: a limit that several servers keep together. `bottleneck.mjs PORT PORT`; see socket_io.mjs.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import Bottleneck from 'bottleneck';

const limiters = process.argv.slice(2).map((port) => {
  const clientOptions = { host: '127.0.0.1', port };
  const limiter = new Bottleneck({ id: 'mail', maxConcurrent: 3, datastore: 'ioredis', clientOptions });
  limiter.on('error', () => {}); // it connects again
  return limiter;
});

// A job that ends at one server makes place for those that wait at the others: a message tells them.
async function work() {
  let running = 0;
  let most = 0;
  const job = async (number) => {
    most = Math.max(most, ++running);
    await sleep(5);
    running--;
    return number;
  };
  const numbers = Array.from({ length: 30 }, (_, i) => i);
  const done = limiters.map((limiter) => Promise.all(numbers.map((number) => limiter.schedule(job, number))));
  assert.deepEqual(await Promise.all(done), [numbers, numbers]);
  assert(most <= 3, `${most} at one time`);
}

// A message is lost for a server that has not subscribed again yet, and its jobs would wait for ever.
async function awaitSubscriptions() {
  const deaf = new Set(limiters);
  limiters.forEach((limiter) => limiter.once('message', () => deaf.delete(limiter)));
  while (deaf.size > 0) {
    await limiters[1].publish('anybody there?');
    await sleep(20);
  }
}

await work();
console.log('ready');
await once(process.stdin, 'data');
await awaitSubscriptions();
await work();
process.exit();
