// A client of the API server, for calls that are too frequent for kubectl.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { createInterface } from 'node:readline';
import { json, text } from 'node:stream/consumers';

export const API_SERVER = 'https://127.0.0.1:6443';
export const TOKEN = randomUUID();
export const CERTIFICATE = '/run/tls.crt';
export const NAMESPACE = '/api/v1/namespaces/default';

export async function api(method, path, body) {
  return json(await send(method, path, body));
}

/** Reports the existing objects, and then each change. */
export async function watch(path, listener) {
  const input = await send('GET', `${path}?watch=1&resourceVersion=0`);
  createInterface({ input }).on('line', line => {
    const { type, object } = JSON.parse(line);
    if (type === 'ERROR') throw new Error(`Watching ${path} failed: ${object.message}`);
    listener(object);
  });
}

async function send(method, path, body) {
  const headers = {
    authorization: `Bearer ${TOKEN}`,
    'content-type': method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json',
  };
  const outgoing = request(API_SERVER + path, { method, headers, ca: readFileSync(CERTIFICATE) });
  outgoing.end(JSON.stringify(body));
  const [response] = await once(outgoing, 'response');
  if (response.statusCode >= 300) throw new Error(`${method} ${path} failed: ${await text(response)}`);
  return response;
}
