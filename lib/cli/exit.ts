export const Exit = { ok: 0, failed: 1, usage: 2, unreachable: 3 } as const;

export class CommandError extends Error {
  constructor(
    message: string,
    readonly exitCode: number,
  ) {
    super(message);
  }
}
