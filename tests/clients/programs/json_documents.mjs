// node-redis: a shop keeps its carts as JSON documents. `node json_documents.mjs PORT PROTOCOL`
import assert from 'node:assert/strict';
import { createClient } from 'redis';

const RESP = Number(process.argv[3]);
const client = await createClient({ url: `redis://127.0.0.1:${process.argv[2]}`, RESP }).connect();
const { json } = client;

const cart = {
  owner: { name: 'Zoë', 'e-mail': 'zoe@example.com' },
  paid: false,
  items: [{ title: 'Tea', price: 4.5, count: 1 }, { title: 'Teapot', price: 30, count: 1 }],
};
assert.equal(await json.set('cart:1', '$', cart), 'OK');
assert.equal(await json.set('cart:1', '$', {}, { condition: 'NX' }), null);
assert.deepEqual(await json.get('cart:1'), cart);
assert.equal(await json.get('cart:2'), null);
assert.deepEqual(await json.get('cart:1', { path: ['$.owner.e-mail', '$..price'] }),
  { '$.owner.e-mail': ['zoe@example.com'], '$..price': [4.5, 30] });
assert.deepEqual(await json.type('cart:1', { path: '$.*' }), ['object', 'boolean', 'array']);
assert.deepEqual(await json.objKeys('cart:1', { path: '$.owner' }), [['name', 'e-mail']]);
assert.equal(await json.objLen('cart:1'), 3);

assert.deepEqual(await json.arrAppend('cart:1', '$.items', { title: 'Cup', price: 6, count: 4 }), [3]);
assert.deepEqual(await json.numIncrBy('cart:1', '$.items[?(@.title =~ "(?i)^tea")].count', 2), [3, 3]);
assert.deepEqual(await json.numMultBy('cart:1', '$.items[?(@.price > 20)].price', 0.75), [22.5]);
assert.deepEqual(await json.arrPop('cart:1', { path: '$.items', index: 0 }),
  [{ title: 'Tea', price: 4.5, count: 3 }]);
assert.equal(await json.del('cart:1', { path: '$.items[?(@.count > 3)]' }), 1);
assert.deepEqual(await json.arrLen('cart:1', { path: '$.items' }), [1]);

assert.equal(await json.merge('cart:1', '$', { owner: { 'e-mail': null }, tags: ['gift', 'urgent'] }), 'OK');
assert.deepEqual(await json.arrInsert('cart:1', '$.tags', 0, 'new'), [3]);
assert.deepEqual(await json.arrIndex('cart:1', '$.tags', 'urgent'), [2]);
assert.deepEqual(await json.arrTrim('cart:1', '$.tags', 1, 1), [1]);
assert.deepEqual(await json.strAppend('cart:1', 's', { path: '$.items[0].title' }), [7]);
assert.ok(await json.debugMemory('cart:1') > 0);

const [toggled, expires] = await client.multi().json.toggle('cart:1', '$.paid').expire('cart:1', 3600).exec();
assert.deepEqual([toggled, expires], [[1], 1]);
assert.deepEqual(await json.get('cart:1'), {
  owner: { name: 'Zoë' }, paid: true, items: [{ title: 'Teapots', price: 22.5, count: 3 }], tags: ['gift'],
});

// The keys are in different slots.
const keys = Array.from({ length: 20 }, (_, index) => `order:${index}`);
assert.equal(await json.mSet(keys.map((key, total) => ({ key, path: '$', value: { total } }))), 'OK');
assert.deepEqual(await json.mGet([...keys, 'order:none'], '$.total'), [...keys.map((_, total) => [total]), null]);

await assert.rejects(json.set('cart:2', '$.paid', true), /new objects must be created at the root/);
await assert.rejects(json.get('cart:1', { path: '$.items[' }), /position/);
assert.equal(await json.clear('cart:1', { path: '$.items' }), 1);
assert.equal(await json.forget('cart:1'), 1);
await client.close();
