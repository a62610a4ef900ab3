import { parseArgs } from 'node:util';
import { UsageError } from '../../../support/processes/program.js';
import { REGIONS } from '../regions.js';

export const HELP = `Runs a system of services on whole nodes in virtual time, on a model of the world.

  npm run simulate -- system --nodes 1000 --loss 0.02

The nodes join, stay idle, and send each kind of message. Then one instance is replaced, one service is deployed under
load, and some instances crash.

Options:
  --nodes <n>         instances, at least 6 (100)
  --zones <n>         cloud regions they are spread over (${REGIONS.length})
  --loss <share>      share of all datagrams that is lost (0)
  --seed <n>          same seed, same run (1)
  --commit <commit>   run this commit instead of the working tree
  --replacement       measure only what replacing one instance costs, which is quicker
  --scale             measure only the bytes per node, with one service that is an eighth of the cluster
  --wave <n>          with --scale, start so many nodes every two seconds, which takes less CPU (all at once)
  --json              one JSON object in place of a table
  --help

Exits with 1 if a message is lost silently, a running node is reported down, or a crash is not detected.
`;

export interface SystemOptions {
  readonly nodes: number;
  readonly zones: number;
  readonly loss: number;
  readonly seed: number;
}

interface CommandLine {
  readonly options: SystemOptions;
  readonly commit?: string;
  readonly replacement?: boolean;
  readonly scale?: boolean;
  readonly wave?: number;
  readonly json?: boolean;
  readonly help?: boolean;
}

export function parseSystemCommandLine(args: string[]): CommandLine {
  const { values } = parseArgs({
    args,
    options: {
      nodes: { type: 'string', default: '100' },
      zones: { type: 'string', default: String(REGIONS.length) },
      loss: { type: 'string', default: '0' },
      seed: { type: 'string', default: '1' },
      commit: { type: 'string' },
      replacement: { type: 'boolean' },
      scale: { type: 'boolean' },
      wave: { type: 'string' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  const whole = (name: keyof SystemOptions | 'wave', min: number, max: number): number => {
    const value = Number(values[name]);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw new UsageError(`--${name} takes a whole number from ${min} to ${max}.`);
  };
  const loss = Number(values.loss);
  if (!(loss >= 0 && loss < 1)) throw new UsageError('--loss takes a share below 1, such as 0.02.');
  const nodes = whole('nodes', 6, 20_000);
  if (values.wave !== undefined && !values.scale) throw new UsageError('--wave needs --scale.');
  return {
    ...values,
    wave: values.wave === undefined ? undefined : whole('wave', 1, nodes),
    options: { nodes, zones: whole('zones', 1, REGIONS.length), loss, seed: whole('seed', 0, 2 ** 32) },
  };
}
