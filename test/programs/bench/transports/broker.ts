import { type ChildProcess, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { freeTcpPort } from '../../../support/processes/free-ports.js';
import { end, startProgram, until } from '../processes.js';

export type BrokerName = 'redis' | 'nats';

/** Longest start of a broker on a busy machine, ms. */
const START_MS = 20_000;

/** Where Debian puts servers, which the PATH of an ordinary user leaves out. */
const SERVER_FOLDER = '/usr/sbin';

interface BrokerProgram {
  /** Also the name of its Debian package. */
  readonly command: string;
  /** Default settings, except for the address and persistence. */
  readonly args: (address: string, port: number) => readonly string[];
}

const PROGRAMS: Record<BrokerName, BrokerProgram> = {
  redis: {
    command: 'redis-server',
    args: (address, port) => ['--port', `${port}`, '--bind', address, '--protected-mode', 'no', '--save', ''],
  },
  nats: {
    command: 'nats-server',
    args: (address, port) => ['--addr', address, '--port', `${port}`],
  },
};

/** A broker that this bench started. */
export interface Broker {
  readonly pid: number;
  readonly port: number;
  readonly version: string;
  end(): Promise<void>;
}

/** How to get a broker that is not installed; undefined when it is. */
export function missingBroker(name: BrokerName): string | undefined {
  const { command } = PROGRAMS[name];
  if (existsSync(`${SERVER_FOLDER}/${command}`) || spawnSync(command, ['--version']).error === undefined)
    return undefined;
  return `${command} is not installed, so ${name} is skipped: apt-get install ${command}`;
}

export async function startBroker(
  name: BrokerName,
  address = '127.0.0.1',
  prefix: readonly string[] = [],
): Promise<Broker> {
  const program = PROGRAMS[name];
  const path = `${SERVER_FOLDER}/${program.command}`;
  const command = existsSync(path) ? path : program.command;
  const port = await freeTcpPort();
  const [first, ...rest] = [...prefix, command, ...program.args(address, port)];
  const child: ChildProcess = startProgram(first!, rest);
  await until(() => isListening(child.pid!, port), START_MS, `${program.command} to listen`);
  return { pid: child.pid!, port, version: versionOf(command), end: () => end(child) };
}

function versionOf(command: string): string {
  const { stdout, stderr } = spawnSync(command, ['--version'], { encoding: 'utf8' });
  return /\d+\.\d+\.\d+/.exec(stdout + stderr)?.[0] ?? 'of unknown version';
}

/** Reads the socket table of the process's namespace, which this process cannot connect to. */
function isListening(pid: number, port: number): boolean {
  const hex = port.toString(16).toUpperCase().padStart(4, '0');
  return readFileSync(`/proc/${pid}/net/tcp`, 'utf8').includes(`:${hex} 00000000:0000 0A`);
}
