// redlock: a lock that one owner has at a time. `node redlock.mjs PORT [RESOURCE...]`
import assert from 'node:assert/strict';
import Redis from 'ioredis';
import Redlock from 'redlock';

const [port, ...names] = process.argv.slice(2);
const resource = names.length > 0 ? names : 'locks:account:322456';
const clients = [new Redis(port), new Redis(port)];
const [ours, theirs] = clients.map((client) => new Redlock([client], { retryCount: 0 }));

const lock = await ours.lock(resource, 60000);
await assert.rejects(theirs.lock(resource, 60000), Redlock.LockError);
await lock.extend(60000);
await lock.unlock();
await assert.rejects(lock.extend(60000), Redlock.LockError);

// One that nobody unlocks ends by itself. Redlock tries again if it has ended before the reply comes.
const [patient, forgetful] = clients.map(
  (client) => new Redlock([client], { retryCount: -1, retryDelay: 5, retryJitter: 5 }));
await forgetful.lock(resource, 20);
await (await patient.lock(resource, 60000)).unlock();

// Whoever has the lock may read and write in two steps.
const rounds = 20;
await Promise.all(Array.from({ length: rounds }, async (_, index) => {
  const client = clients[index % clients.length];
  const held = await patient.lock(resource, 60000);
  await client.set('balance', Number(await client.get('balance')) + 1);
  await held.unlock();
}));
assert.equal(await clients[0].get('balance'), String(rounds));
await Promise.all(clients.map((client) => client.quit()));
