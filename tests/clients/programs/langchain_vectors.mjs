// LangChain's two vector stores for Redis. `node langchain_vectors.mjs PORT`
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { FluentRedisVectorStore, Geo, Num, RedisVectorStore, Tag, Text } from '@langchain/redis';
import { embeddings } from './word_vectors.mjs';

// LangChain needs its own version of node-redis.
const { createClient } = createRequire(createRequire(import.meta.url).resolve('@langchain/redis'))('redis');
const redisClient = await createClient({ url: `redis://127.0.0.1:${process.argv[2]}` }).connect();

const documents = [
  ['Green tea', { kind: 'drink', price: 3, note: 'picked in spring', place: [7.44, 46.95] }],
  ['Tea or coffee', { kind: 'drink', price: 5, note: 'roasted daily', place: [2.35, 48.86] }],
  ['A cat drinks tea in the rain', { kind: 'short story', price: 12, note: 'spring picking', place: [7.45, 46.95] }],
  ['A dog in the sun', { kind: 'short story', price: 9, note: 'out of print', place: [-74, 40.71] }],
].map(([pageContent, metadata]) => ({ pageContent, metadata }));
const [green, either, cat, dog] = documents.map((document) => document.pageContent);
const texts = (found) => found.map((one) => (one[0] ?? one).pageContent);

const store = new RedisVectorStore(embeddings, {
  redisClient,
  indexName: 'plain',
  customSchema: { kind: { type: 'TAG' }, price: { type: 'NUMERIC' } },
});
assert.equal(await store.checkIndexExists(), false);
// The store numbers its keys by the count of FT.INFO, so a low count would overwrite documents.
await store.addDocuments(documents.slice(0, 2));
await store.addDocuments(documents.slice(2));
assert.equal((await redisClient.keys('doc:plain:*')).length, 4);

const scored = await store.similaritySearchWithScore('tea', 3);
assert.deepEqual(texts(scored), [green, either, cat]);
assert.deepEqual(scored[0][0].metadata, documents[0].metadata);
assert.ok(Math.abs(scored[1][1] - (1 - 1.01 / Math.sqrt(1.01 * 2.01))) < 1e-5);
const tea = await embeddings.embedQuery('tea');
const filtered = async (filter) => texts(await store.similaritySearchVectorWithScoreAndMetadata(tea, 4, filter));
assert.deepEqual(await filtered({ kind: 'short story' }), [cat, dog]);
assert.deepEqual(await filtered({ kind: ['drink', 'short story'], price: { min: 4, max: 9 } }), [either, dog]);

await store.delete({ ids: ['0'] });
assert.deepEqual(texts(await store.asRetriever(1).invoke('tea')), [either]);
await store.delete({ deleteAll: true });
assert.equal(await store.checkIndexExists(), false);
assert.deepEqual(await redisClient.keys('doc:plain:*'), []);

const fluent = await FluentRedisVectorStore.fromDocuments(documents, embeddings, {
  redisClient,
  indexName: 'fluent',
  indexOptions: { ALGORITHM: 'FLAT', DISTANCE_METRIC: 'L2' },
  ttl: 3600,
  customSchema: [{ name: 'kind', type: 'tag' }, { name: 'price', type: 'numeric', options: { sortable: true } },
    { name: 'note', type: 'text' }, { name: 'place', type: 'geo' }],
});
const where = async (filter) => texts(await fluent.similaritySearch('tea', 4, filter));
assert.deepEqual(await where(), [green, either, cat, dog]);
assert.deepEqual(await where(Tag('kind').ne('drink')), [cat, dog]);
assert.deepEqual(await where(Tag('kind').eq('drink').and(Num('price').gt(3))), [either]);
assert.deepEqual(await where(Num('price').lt(5).or(Num('price').gte(12))), [green, cat]);
assert.deepEqual(await where(Text('note').match('picks')), [green, cat]);
assert.deepEqual(await where(Text('note').eq('spring picking')), [cat]);
assert.deepEqual(await where(Text('note').wildcard('roast*')), [either]);
assert.deepEqual(await where(Text('note').fuzzy('prnt')), [dog]);
assert.deepEqual(await where(Geo('place').within(7.44, 46.95, 5, 'km')), [green, cat]);
await redisClient.quit();
