import { serialize } from 'node:v8';
import type { Class, ValueFunction } from '../base/cache-options.js';
import { ClassList } from './class-list.js';
import { classify } from './classify.js';
import { fingerprintOf } from './fingerprint.js';
import { flatten, rebuild } from './flat-value.js';
import { describeObstacle } from './obstacle.js';

export interface EncodedValue {
  readonly body: Uint8Array;
  /** Only a value that has needed a trial has one. */
  readonly fingerprint?: string;
}

/** Why a value cannot travel. */
export interface Refusal {
  readonly reason: 'size' | 'class';
  readonly obstacle?: string;
}

const TOO_LARGE: Refusal = { reason: 'size' };

/** Serializes the values that arrive the same. A *trial* finds that out by decoding the value as a reader would. */
export class ValueCodec {
  readonly classes: ClassList;

  constructor(
    classes: readonly Class[],
    private readonly maxBytes: number,
  ) {
    this.classes = new ClassList(classes);
  }

  encode(value: unknown, revive: ValueFunction | undefined): EncodedValue | Refusal {
    try {
      const kind = classify(value, this.classes, this.maxBytes);
      if (kind === 'too-large') return TOO_LARGE;
      const isRevived = revive !== undefined && value !== null;
      if (kind === 'unlisted' && !isRevived) return this.refuse(value, undefined);
      if (kind === 'doubtful' || isRevived) return this.runTrial(value, revive);
      const body = serialize(kind === 'plain' ? [value] : flatten(value, this.classes));
      return body.length > this.maxBytes ? TOO_LARGE : { body };
    } catch {
      return { reason: 'class', obstacle: 'It holds a Proxy, or is nested too deeply. Cache plain data.' };
    }
  }

  /** Takes no trial, and keeps no classes. Undefined if the value is not plain as required, or cannot be serialized. */
  encodeData(value: unknown, how: 'if-plain' | 'as-it-is'): EncodedValue | undefined {
    try {
      if (how === 'if-plain' && classify(value, this.classes, this.maxBytes) !== 'plain') return undefined;
      return { body: serialize([value]) };
    } catch {
      // A proxy may refuse inspection.
      return undefined;
    }
  }

  /** Undefined unless the result equals the original. The reader may run other code than the replica that loaded it. */
  decode({ body, fingerprint }: EncodedValue, revive: ValueFunction | undefined): unknown {
    try {
      const sent = rebuild(body, this.classes);
      if (fingerprint === undefined && revive === undefined) return sent;
      const expected = fingerprint ?? fingerprintOf(sent, this.classes);
      const value = applyRevive(sent, revive);
      return fingerprintOf(value, this.classes) === expected ? value : undefined;
    } catch {
      return undefined;
    }
  }

  private runTrial(value: unknown, revive: ValueFunction | undefined): EncodedValue | Refusal {
    let arrived: unknown;
    try {
      const body = serialize(flatten(value, this.classes));
      if (body.length > this.maxBytes) return TOO_LARGE;
      arrived = applyRevive(rebuild(body, this.classes), revive);
      const fingerprint = fingerprintOf(value, this.classes);
      if (fingerprintOf(arrived, this.classes) === fingerprint) return { body, fingerprint };
    } catch {
      // The error's message may quote the value.
    }
    return this.refuse(value, arrived);
  }

  private refuse(value: unknown, arrived: unknown): Refusal {
    return { reason: 'class', obstacle: describeObstacle(value, arrived, this.classes) };
  }
}

function applyRevive(value: unknown, revive: ValueFunction | undefined): unknown {
  return revive === undefined || value === null ? value : revive(value);
}
