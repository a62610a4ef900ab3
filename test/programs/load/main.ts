/** Real processes under as much load as they make: see `--help`. */
import { parseArgs } from 'node:util';
import { runProgram, UsageError } from '../../support/processes/program.js';
import { largeMessages } from './large-messages.js';
import { type Figure, isMissed, table } from './limit.js';
import { serviceSoak } from './service-soak.js';
import { soak } from './soak.js';
import { tightLoop } from './tight-loop.js';

const HELP = `Load-tests real processes on loopback.

Nest applications emit as fast as they can, first awaiting each emit and then not. Next, several processes send large
messages at once. A soak test mixes broadcasts, crashes, leaves, restarts and pauses. A second one does that to a
service with the shared store and a rate limit. Reports losses, memory, event loop lag, recovery time and leaks.

  npm run test:system -- load
  npm run --silent test:system -- load --awaited 3 --unawaited 1 --json

Options:
  --processes <n>        Nest applications (5)
  --awaited <s>          how long they emit and await each event (60)
  --unawaited <s>        how long they emit and await nothing (5)
  --bytes <n>            size of each event (100)
  --large-processes <n>  processes for large messages (8)
  --senders <n>          how many of them send one (3)
  --large-bytes <n>      size of each large message (16777216)
  --soak <s>             duration of each soak test (600), plus about 17 idle minutes
  --snapshots <folder>   saves heap snapshots of the service's surviving replica there
  --only <part,...>      loops, large, soak, service: these parts only
  --json                 one JSON list on stdout in place of a table; progress is on stderr
  --help

Exits with 1 when a limit is missed. Times and lags depend on the available CPU.
`;

/** Nothing may take longer, ms. */
const HANG_MS = 120_000;

const PARTS = ['loops', 'large', 'soak', 'service'];

const tell = (text: string) => void process.stderr.write(`${text}\n`);

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      processes: { type: 'string', default: '5' },
      awaited: { type: 'string', default: '60' },
      unawaited: { type: 'string', default: '5' },
      bytes: { type: 'string', default: '100' },
      'large-processes': { type: 'string', default: '8' },
      senders: { type: 'string', default: '3' },
      'large-bytes': { type: 'string', default: '16777216' },
      soak: { type: 'string', default: '600' },
      snapshots: { type: 'string' },
      only: { type: 'string', default: PARTS.join() },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const [processes, awaited, unawaited, bytes] = numbers(
    values.processes,
    values.awaited,
    values.unawaited,
    values.bytes,
  );
  const [largeProcesses, senders, largeBytes] = numbers(
    values['large-processes'],
    values.senders,
    values['large-bytes'],
  );
  const [soakSeconds] = numbers(values.soak);
  if (!(processes! >= 2 && awaited! > 0 && unawaited! > 0 && bytes! >= 0 && soakSeconds! > 0)) {
    throw new UsageError(
      '--processes is a number from 2 on, --awaited, --unawaited and --soak are seconds, --bytes a number.',
    );
  }
  if (!(largeProcesses! > senders! && senders! > 0 && largeBytes! > 10_000)) {
    throw new UsageError('--large-processes is more than --senders, and --large-bytes is more than 10,000.');
  }
  const parts = values.only.split(',');
  if (!parts.every(part => PARTS.includes(part))) throw new UsageError(`--only takes some of: ${PARTS.join(', ')}.`);

  const figures: Figure[] = [];
  if (parts.includes('loops')) {
    const loops = {
      processes: processes!,
      awaitedMs: 1_000 * awaited!,
      unawaitedMs: 1_000 * unawaited!,
      bytes: bytes!,
    };
    figures.push(...(await tightLoop({ ...loops, hangMs: HANG_MS }, tell)));
  }
  if (parts.includes('large')) {
    const large = { processes: largeProcesses!, senders: senders!, bytes: largeBytes! };
    figures.push(...(await largeMessages({ ...large, hangMs: HANG_MS }, tell)));
  }
  if (parts.includes('soak')) {
    figures.push(...(await soak({ processes: processes!, ms: 1_000 * soakSeconds!, hangMs: HANG_MS }, tell)));
  }
  if (parts.includes('service')) {
    const service = { processes: processes!, ms: 1_000 * soakSeconds!, snapshotFolder: values.snapshots };
    figures.push(...(await serviceSoak(service, tell)));
  }
  process.stdout.write(values.json ? `${JSON.stringify(figures)}\n` : table(figures));
  return figures.some(isMissed) ? 1 : 0;
}

function numbers(...texts: string[]): number[] {
  return texts.map(Number);
}

await runProgram(main);
