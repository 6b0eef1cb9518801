// Redis OM: a shop searches its albums, stored as hashes and as JSON. `node redis_om.mjs PORT`
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { EntityId, Repository, Schema } from 'redis-om';

// Redis OM needs its own version of node-redis.
const { createClient } = createRequire(createRequire(import.meta.url).resolve('redis-om'))('redis');
const client = await createClient({ url: `redis://127.0.0.1:${process.argv[2]}` }).connect();

const FIELDS = {
  artist: { type: 'string' },
  title: { type: 'text', sortable: true },
  year: { type: 'number', sortable: true },
  genres: { type: 'string[]' },
  sold: { type: 'boolean' },
  bought: { type: 'date', sortable: true },
  studio: { type: 'point' },
};
const ALBUMS = {
  a: ['The Mushrooms', 'Running with butterflies', 1984, ['rock', 'hip hop'], true, '2020-01-05', [-81.7, 41.5]],
  b: ['The Mushrooms', 'A beautiful butterfly', 2001, ['rock'], false, '2021-06-01', [-81.6, 41.4]],
  c: ['Zoë & Co.', 'Butter runs out', 1999, ['jazz', 'hip hop'], false, '2019-03-09', [7.44, 46.95]],
};

for (const dataStructure of ['HASH', 'JSON']) {
  const albums = new Repository(new Schema(`album-${dataStructure}`, FIELDS, { dataStructure }), client);
  await albums.createIndex();
  for (const [id, [artist, title, year, genres, sold, day, [longitude, latitude]]] of Object.entries(ALBUMS)) {
    await albums.save(id, { artist, title, year, genres, sold, bought: new Date(day), studio: { longitude, latitude } });
  }
  const ids = async (search) => (await search.return.all({ pageSize: 2 })).map((album) => album[EntityId]).join('');
  const found = async (search) => [...await ids(search)].sort().join('');
  const where = (field) => albums.search().where(field);

  assert.equal(await albums.search().return.count(), 3);
  assert.deepEqual(await where('artist').eq('zoë & co.').return.first(), await albums.fetch('c'));
  assert.equal(await found(where('artist').not.eq('The Mushrooms')), 'c');
  assert.equal(await found(where('year').between(1984, 1999)), 'ac');
  assert.equal(await found(where('year').gt(1999).or('sold').true()), 'ab');
  assert.equal(await found(where('genres').contain('hip hop').and('sold').false()), 'c');
  assert.equal(await found(where('genres').containOneOf('jazz', 'rock')), 'abc');
  assert.equal(await found(where('bought').before('2020-06-01')), 'ac');
  assert.equal(await found(where('title').match('butterfly')), 'ab');
  assert.equal(await found(where('title').match('run butterfly')), 'a');
  assert.equal(await found(where('title').match('butter*')), 'abc');
  assert.equal(await found(where('title').matchExact('beautiful butterfly')), 'b');
  assert.equal(await found(where('title').match('batter', { fuzzyMatching: true })), 'c');
  assert.equal(await found(where('studio').inRadius((circle) => circle.origin(-81.7, 41.5).radius(50).miles)), 'ab');
  assert.equal(await ids(albums.search().sortDescending('year')), 'bca');
  assert.equal(await ids(albums.search().sortAscending('title')), 'bca');
  assert.equal(await albums.search().return.minId('bought'), 'c');
  assert.equal(await found(albums.searchRaw('@year:[1990 +inf] @genres:{rock}')), 'b');

  await albums.save({ ...await albums.fetch('b'), year: 1970 });
  await albums.remove('a');
  assert.equal(await ids(albums.search().sortAscending('year')), 'bc');
  await albums.expire('b', 0);
  assert.deepEqual(await albums.search().return.allIds(), ['c']);

  // With another schema, the repository drops the index and creates it anew.
  const changed = new Schema(`album-${dataStructure}`, { ...FIELDS, artist: { type: 'text' } }, { dataStructure });
  const renewed = new Repository(changed, client);
  await renewed.createIndex();
  assert.equal(await found(renewed.search().where('artist').match('ZOË')), 'c');
}
await client.quit();
