import type { MemberId } from './messages.js';

const MAX_SERVERS = 10_000;

interface Server {
  /** Its first operation that arrived on the channel. */
  firstId?: number;
  /** Its last repeated question that was run before that. */
  repeatedId?: number;
  /** The first question of this server that it answered without a repeat. It gets all later ones. */
  answeredId?: number;
}

/**
 * A node is a member shortly before it gets broadcasts, so a server that has just joined may never see a question that
 * waits for it. The asker therefore repeats the question directly. This decides when, and that it runs only once.
 */
export class Newcomers {
  private readonly servers = new Map<MemberId, Server>();

  mayMiss(to: MemberId, id: number): boolean {
    return id < (this.servers.get(to)?.answeredId ?? Infinity);
  }

  recordAnswer(from: MemberId, id: number): void {
    this.serverOf(from).answeredId ??= id;
  }

  /** Returns whether to run an operation that came on the channel. */
  acceptBroadcast(from: MemberId, id: number, isQuestion: boolean): boolean {
    const server = this.serverOf(from);
    server.firstId ??= id;
    return !isQuestion || id > (server.repeatedId ?? 0);
  }

  /** Once the channel delivers, a question either comes there, in order, or was asked before this server joined. */
  judgeRepeat(from: MemberId, id: number): 'run' | 'on-channel' | 'before-join' {
    const server = this.serverOf(from);
    if (server.firstId !== undefined) return id < server.firstId ? 'before-join' : 'on-channel';
    server.repeatedId = id;
    return 'run';
  }

  private serverOf(id: MemberId): Server {
    const { servers } = this;
    if (!servers.has(id) && servers.size >= MAX_SERVERS) servers.delete(servers.keys().next().value!);
    return servers.getOrInsert(id, {});
  }
}
