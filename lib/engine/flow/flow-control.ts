import type { Dissemination } from '../broadcast/dissemination.js';
import type { EngineContext } from '../context/engine-context.js';
import type { MemberTable } from '../membership/member-table.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import { readPoll, readProgress } from '../wire/flow-frames.js';
import type { MessagePackReader } from '../wire/message-pack-reader.js';
import { ProgressReporter } from './progress-reporter.js';
import { SendWindow } from './send-window.js';

/** End-to-end flow control of broadcasts, as origin and as listener. See docs/internals/protocol/flow-control.md. */
export class FlowControl {
  readonly window: SendWindow;
  readonly reporter: ProgressReporter;

  constructor(
    private readonly context: EngineContext,
    peers: PeerTable,
    members: MemberTable,
    dissemination: Dissemination,
    now: number,
  ) {
    const reporter = (this.reporter = new ProgressReporter(
      context,
      peers,
      members,
      dissemination.streams,
      dissemination.tree,
    ));
    this.window = new SendWindow(context, peers, members, dissemination, reporter, now);
  }

  onPoll(peer: Peer, reader: MessagePackReader, now: number): void {
    const poll = readPoll(reader);
    if (poll !== undefined && poll.origin !== this.context.options.id) this.reporter.onPoll(peer, poll, now);
  }

  onProgress(reader: MessagePackReader, now: number): void {
    const progress = readProgress(reader);
    if (progress?.origin === this.context.options.id) this.window.reported(progress, now);
    else if (progress !== undefined) this.reporter.forward(progress);
  }
}
