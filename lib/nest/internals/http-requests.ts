import { subscribe, unsubscribe } from 'node:diagnostics_channel';

const CHANNELS = ['http.server.request.start', 'http2.server.stream.start'];

let hasRequest = false;
let isWatching = false;

/**
 * Finds an HTTP server that Nest does not show us: that of an application with a standalone client, or one that main.ts
 * has created itself. Returns a function that tells whether this process has received a request since the first call.
 */
export function watchHttpRequests(): () => boolean {
  // Jest loads this module for each test file, and a subscriber would keep all of that file's modules in memory.
  if (!isWatching && process.env.JEST_WORKER_ID === undefined)
    for (const channel of CHANNELS) subscribe(channel, noteRequest);
  isWatching = true;
  return () => hasRequest;
}

function noteRequest(): void {
  hasRequest = true;
  for (const channel of CHANNELS) unsubscribe(channel, noteRequest);
}
