import { InvalidArgumentError } from 'commander';

export interface GlobalFlags {
  readonly json?: boolean;
  readonly peers?: string;
  readonly cluster?: string;
  readonly bind?: string;
  readonly advertise?: string;
  /** Milliseconds. */
  readonly timeout: number;
  readonly isTimeoutDefault?: boolean;
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new InvalidArgumentError(`Use JSON, quoted for the shell: '{"key":"a"}' or '"text"'.`);
  }
}

export function parsePattern(text: string): unknown {
  return text.startsWith('{') ? parseJson(text) : text;
}

export function parseDuration(text: string): number {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|s|m)$/.exec(text) ?? [];
  const ms = Math.round(Number(amount) * ({ s: 1_000, m: 60_000 }[unit] ?? 1));
  if (ms >= 1 && ms <= 3_600_000) return ms;
  throw new InvalidArgumentError('Use a duration with a unit, such as 500ms, 10s or 2m, of at most an hour.');
}

export function integerIn(min: number, max: number): (text: string) => number {
  return text => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Use a whole number from ${min} to ${max}.`);
  };
}

export function collect(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, text];
}

/** Commander would silently keep the last value. */
export function onlyOnce(text: string, earlier?: string): string {
  if (earlier === undefined) return text;
  throw new InvalidArgumentError('Give this option once, and run the command again for the next value.');
}

export function collectPair(text: string, pairs: Record<string, string> = {}): Record<string, string> {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (name === undefined) throw new InvalidArgumentError('Use name=value.');
  return { ...pairs, [name]: value };
}
