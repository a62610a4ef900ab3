// The application's database, over HTTP. The test reads its tables directly.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { HOST_ADDRESS } from '../cluster/host.mjs';

export const tables = { jobs: [], deadLetters: [], missed: [] };
const prices = new Map();

const queries = {
  insert: (table, row) => tables[table].push(row),
  price: id => prices.get(id) ?? 0,
  raise(id) {
    prices.set(id, queries.price(id) + 1);
    return prices.get(id);
  },
};

export async function startDatabase() {
  // Closing an idle connection could fail a query that is on its way.
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const [, name, ...parameters] = request.url.split('/');
    const result = queries[name](...parameters);
    response.end(String(result));
  });
  server.listen(80, HOST_ADDRESS);
  await once(server, 'listening');
}
