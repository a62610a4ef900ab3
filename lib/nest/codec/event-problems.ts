import { maskProperty } from '../../shared/index.js';

/**
 * Thrown by the writer for a value that cannot be sent. Containers add themselves while the stack unwinds, so the path
 * costs nothing on success, and no getter or `toJSON()` runs twice.
 */
export class EventProblem extends Error {
  /** Outermost first. */
  readonly steps: { container: object | undefined; accessor: string }[] = [];

  /** The path to the value and the reason. */
  describe(): string {
    return `${this.path(this.steps.length)} ${this.message}`;
  }

  /** A cycle surfaces as too much depth or too many bytes; this finds the real cause. */
  describeCycle(): string | undefined {
    const containers = this.steps.map(step => step.container);
    const repeat = containers.findIndex((container, i) => container !== undefined && containers.indexOf(container) < i);
    return repeat < 0 ? undefined : `${this.path(repeat)} is a circular reference: remove it or add a toJSON() method`;
  }

  private path(length: number): string {
    const path = this.steps.slice(0, length).reduce((text, step) => text + step.accessor, 'data');
    return path.length > MAX_PATH_LENGTH ? `${path.slice(0, MAX_PATH_LENGTH)}...` : path;
  }
}

/** The event has passed the size limit. `bytes` is a lower bound, because the rest was not encoded. */
export class EventTooLarge extends EventProblem {
  constructor(readonly bytes: number) {
    super('passes the size limit');
  }
}

const MAX_PATH_LENGTH = 200;

/** Adds a step to the path of a problem. Returns the error, to be thrown again. */
export function within(error: unknown, container: object | undefined, accessor: string): unknown {
  if (error instanceof EventProblem) error.steps.unshift({ container, accessor });
  return error;
}

export function propertyAccessor(key: string): string {
  const name = maskProperty(key);
  return /^[a-z_$][\w$]*$/i.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}
