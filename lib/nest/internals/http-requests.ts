import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { isTestWorker } from '../../runtime/internal.js';

const CHANNELS = ['http.server.request.start', 'http2.server.stream.start'];

/** Undefined until somebody asks. */
let hasRequest: boolean | undefined;

/**
 * Finds an HTTP server that Nest does not show us: that of an application with a standalone client, or one that main.ts
 * has created itself. Returns a function that tells whether this process has received a request since the first call.
 */
export function watchHttpRequests(): () => boolean {
  // One test's request must not change the next test. Under Jest, a subscriber would also keep each file's modules alive.
  if (isTestWorker(process.env)) return () => false;
  if (hasRequest === undefined) for (const channel of CHANNELS) subscribe(channel, noteRequest);
  hasRequest ??= false;
  return () => hasRequest === true;
}

function noteRequest(): void {
  hasRequest = true;
  for (const channel of CHANNELS) unsubscribe(channel, noteRequest);
}
