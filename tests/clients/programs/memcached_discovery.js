// A client for ElastiCache is given one node, and must find the others. Arguments: the addresses of all.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { promisify } = require('node:util');
const Memcached = require('memcached-elasticache');

async function main(servers) {
  const cache = new Memcached(servers[0]);
  cache.on('autoDiscoverFailure', (error) => { throw error; });
  const [discovered] = await once(cache, 'autoDiscover');
  assert.deepEqual(discovered, servers.sort());
  for (let i = 0; i < 30; i++) {
    await promisify(cache.set)(`found:${i}`, i, 60);
    assert.equal(await promisify(cache.get)(`found:${i}`), i);
  }
  process.exit(0);
}

main(process.argv.slice(2));
