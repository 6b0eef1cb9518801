// usage: tls.js LIBRARY KIND PORT FOLDER. Writes and reads keys of all nodes over TLS, with a client certificate.
const assert = require("assert");
const fs = require("fs");

const [library, kind, port, folder] = process.argv.slice(2);
const read = (name) => fs.readFileSync(`${folder}/${name}`);
const tls = { ca: read("ca.crt"), cert: read("client.crt"), key: read("client.key") };
const address = { host: "127.0.0.1", port: Number(port) };

async function connect() {
  if (library === "ioredis") {
    const Redis = require("ioredis");
    return kind === "plain" ? new Redis({ ...address, tls }) : new Redis.Cluster([address], { redisOptions: { tls } });
  }
  const { createClient, createCluster } = require("redis");
  const url = `rediss://127.0.0.1:${port}`;
  const socket = { tls: true, ...tls };
  const client =
    kind === "plain" ? createClient({ url, socket }) : createCluster({ rootNodes: [{ url }], defaults: { socket } });
  await client.connect();
  return client;
}

async function main() {
  const client = await connect();
  const keys = Array.from({ length: 200 }, (_, i) => `${library}:${kind}:${i}`);
  const values = keys.map((key, i) => key.repeat(10 * i));
  await Promise.all(keys.map((key, i) => client.set(key, values[i])));
  assert.deepStrictEqual(await Promise.all(keys.map((key) => client.get(key))), values);
  await (library === "ioredis" ? client.quit() : client.close());
  console.log("ok");
}

main();
