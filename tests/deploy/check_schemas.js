// Checks a JSON list of Kubernetes objects on standard input against their schemas. Prints a line for each fault.
'use strict';

// The schemas allow unknown fields. A field that the validator never reads is such a one, so note the reads.
function watched(value, path, unread) {
  if (value === null || typeof value !== 'object') return value;
  for (const key of Object.keys(value)) {
    unread.add(`${path}/${key}`);
    value[key] = watched(value[key], `${path}/${key}`, unread);
  }
  return new Proxy(value, {
    get(target, key) {
      unread.delete(`${path}/${String(key)}`);
      return target[key];
    },
  });
}

for (const object of JSON.parse(require('fs').readFileSync(0, 'utf8'))) {
  const { apiVersion, kind } = object;
  const library = kind === 'ServiceMonitor' ? '@kubernetes-models/prometheus-operator' : 'kubernetes-models';
  const model = require(`${library}/${apiVersion}/${kind}`)[kind];
  const unread = new Set();
  try {
    model.prototype.validate.call(watched(object, kind, unread));
  } catch (error) {
    console.log(`${kind}: ${error.message}`);
  }
  for (const path of unread) console.log(`${path} is unknown`);
}
