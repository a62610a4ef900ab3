import { get } from 'node:http';
import { text } from 'node:stream/consumers';

/** Makes one request on a new connection. Never rejects: without a response, the body is the error's message. */
export async function httpGet(url, timeoutMs = 10_000) {
  const options = { agent: false, signal: AbortSignal.timeout(timeoutMs) };
  try {
    const response = await new Promise((resolve, reject) => get(url, options, resolve).on('error', reject));
    return { ok: response.statusCode < 400, body: await text(response) };
  } catch (error) {
    return { ok: false, body: error.message };
  }
}
