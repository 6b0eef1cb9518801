// Valkey GLIDE creates, asks about and searches an index, in RESP2. `node glide_search.mjs PORT DIRECT_PORT`
import assert from 'node:assert/strict';
import { GlideClient, GlideClusterClient, GlideFt, Logger, ProtocolVersion } from '@valkey/valkey-glide';

Logger.init('off');
const vector = (...numbers) => Buffer.from(new Float32Array(numbers).buffer);
const asObject = (pairs) => Object.fromEntries(pairs.map(({ key, value }) => [key, value]));

for (const [kind, port] of [[GlideClient, process.argv[2]], [GlideClusterClient, process.argv[3]]]) {
  const client = await kind.createClient({
    addresses: [{ host: '127.0.0.1', port: Number(port) }], protocol: ProtocolVersion.RESP2, requestTimeout: 60000,
  });
  await GlideFt.create(client, 'shop', [
    { type: 'TAG', name: 'colour' },
    { type: 'NUMERIC', name: 'price' },
    { type: 'VECTOR', name: 'look', attributes: { algorithm: 'FLAT', type: 'FLOAT32', dimensions: 2, distanceMetric: 'L2' } },
  ], { dataType: 'HASH', prefixes: ['item:'] });
  for (let price = 0; price < 6; price++) {
    await client.hset(`item:${price}`, { colour: price < 4 ? 'red' : 'blue', price: `${price}`, look: vector(price, 0) });
  }

  assert.deepEqual([...new Set(await GlideFt.list(client))], ['shop']); // the cluster client joins all nodes' lists
  const info = await GlideFt.info(client, 'shop');
  assert.deepEqual([info.index_name, Number(info.num_docs)], ['shop', 6]);

  const [count, hits] = await GlideFt.search(client, 'shop', '@colour:{red}=>[KNN 2 @look $look]', {
    params: [{ key: 'look', value: vector(9, 0) }], returnFields: [{ fieldIdentifier: 'price' }],
  });
  assert.deepEqual([count, hits.map(({ key, value }) => [key, asObject(value).price])],
    [2, [['item:3', '3'], ['item:2', '2']]]);

  const rows = await GlideFt.aggregate(client, 'shop', '*', {
    clauses: [{ type: 'GROUPBY', properties: ['@colour'], reducers: [{ function: 'COUNT_DISTINCT', args: ['@price'], name: 'n' }] }],
  });
  assert.deepEqual(rows.map(asObject), [{ colour: 'blue', n: '2' }, { colour: 'red', n: '4' }]);
  await GlideFt.dropindex(client, 'shop');
  client.close();
}
