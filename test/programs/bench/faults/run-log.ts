import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readFileSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The id of every request whose handler began, in a file that outlives a killed replica. */
export class RunLog {
  /** Where replicas open the file. */
  readonly path: string;
  private readonly fd: number;

  constructor() {
    const file = join(tmpdir(), `gwyh-runs-${randomUUID()}`);
    this.fd = openSync(file, 'wx');
    // A file without a name is not left behind by an interrupted run.
    unlinkSync(file);
    this.path = `/proc/${process.pid}/fd/${this.fd}`;
  }

  /** Requests that ran more than once. */
  countRepeated(): number {
    const [seen, repeated] = [new Set<string>(), new Set<string>()];
    for (const id of readFileSync(this.path, 'utf8').match(/\d+/g) ?? []) (seen.has(id) ? repeated : seen).add(id);
    return repeated.size;
  }

  close(): void {
    closeSync(this.fd);
  }
}

/** Returns a function that appends to a {@link RunLog}. It writes synchronously, so SIGKILL loses no entry. */
export function openRunRecorder(path: string): (id: number) => void {
  const fd = openSync(path, 'a');
  return id => void writeSync(fd, `${id}\n`);
}
