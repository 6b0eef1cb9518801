// LangGraph's store: an agent's long-term memory, by key and by meaning. `node langgraph_store.mjs PORT`
import assert from 'node:assert/strict';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';
import { embeddings } from './word_vectors.mjs';

const store = await RedisStore.fromConnString(`redis://127.0.0.1:${process.argv[2]}`,
  { index: { dims: 7, embed: embeddings, distanceType: 'cosine' }, ttl: { defaultTTL: 60 } });
const keys = (items) => items.map((item) => item.key);
// The store sends no SORTBY, so the nearest items come in the order of their namespace's text score.
const nearest = async (namespace, limit) =>
  keys((await store.search(namespace, { query: 'tea', limit })).sort((a, b) => b.score - a.score));

await store.put(['users', 'zoe'], 'drink.1', { text: 'likes coffee' });
await store.put(['users', 'zoe'], 'drink.1', { text: 'likes tea' });
await store.put(['users', 'zoe'], 'pet', { text: 'has a cat that likes tea', legs: 4 });
await store.put(['users', 'max-7'], 'weather', { text: 'hates rain' });
await store.put(['teams'], 'kitchen', { text: 'tea and coffee and more tea' });

assert.deepEqual((await store.get(['users', 'zoe'], 'drink.1')).value, { text: 'likes tea' });
assert.equal(await store.get(['users', 'max-7'], 'pet'), null);
assert.deepEqual(keys(await store.search(['users', 'zoe'])), ['pet', 'drink.1']);
assert.deepEqual(keys(await store.search(['users'], { filter: { legs: 4 } })), ['pet']);
assert.deepEqual(await nearest(['users'], 2), ['drink.1', 'pet']);
assert.deepEqual(await nearest([], 2), ['drink.1', 'kitchen']);
assert.deepEqual(await store.listNamespaces({ prefix: ['users'] }), [['users', 'max-7'], ['users', 'zoe']]);

await store.delete(['users', 'zoe'], 'drink.1');
assert.deepEqual(await nearest(['users'], 1), ['pet']);
const { totalDocuments, vectorDocuments } = await store.getStatistics();
assert.deepEqual([totalDocuments, vectorDocuments], [3, 3]);
await store.close();
