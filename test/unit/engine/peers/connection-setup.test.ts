import { beforeEach, describe, expect, it } from 'vitest';
import { Keyring } from '../../../../lib/engine/crypto/keyring.js';
import type { Session } from '../../../../lib/engine/crypto/session.js';
import { sameEndpoint, type Endpoint } from '../../../../lib/engine/base/endpoint.js';
import { ConnectionSetup } from '../../../../lib/engine/peers/connection-setup.js';
import type { HelloPayload } from '../../../../lib/engine/wire/hello-payload.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { EngineLab, endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { checkConnectionSetup, countDials } from '../../../support/engine/invariants.js';

const OTHER_KEYRING = Keyring.derive('lab', [new Uint8Array(32).fill(8)]);

/** One side's connection setup and its outcomes. */
class Side {
  readonly lab: EngineLab;
  readonly connectionSetup: ConnectionSetup;
  readonly endpoint: Endpoint;
  readonly met: { session: Session; endpoint: Endpoint; hello: HelloPayload }[] = [];
  readonly failed: string[] = [];
  readonly inhabitants: { endpoint: Endpoint; id: string | undefined }[] = [];
  readonly ourselves: Endpoint[] = [];
  readonly members: Endpoint[] = [];
  readonly peers: string[] = [];
  readonly metAgain: { id: string; endpoint: Endpoint }[] = [];
  hello: HelloPayload;

  constructor(number: number, keyring?: Keyring) {
    const random = new SeededRandom(number).fill;
    this.endpoint = endpointOf(number);
    this.hello = {
      zone: `zone-${number}`,
      incarnation: number,
      advertised: undefined,
      isObserver: false,
      usesBridges: false,
    };
    this.lab = new EngineLab({ id: idOf(number), random, ...(keyring === undefined ? {} : { keyring }) });
    this.connectionSetup = new ConnectionSetup(this.lab.context, this.lab.sessions, {
      hello: () => this.hello,
      sessionEstablished: (session, endpoint, said) => this.met.push({ session, endpoint, hello: said }),
      isPeer: id => this.peers.includes(id),
      peerAnswered: (id, endpoint) => this.metAgain.push({ id, endpoint }),
      isMember: endpoint => this.members.some(member => sameEndpoint(member, endpoint)),
      isKnownNode: () => true,
      strangerAnswered: () => {},
      selfDialled: endpoint => this.ourselves.push(endpoint),
      dialFailed: expected => this.failed.push(expected),
      addressProbed: (endpoint, id) => this.inhabitants.push({ endpoint, id }),
    });
  }

  get pending() {
    return this.connectionSetup.metrics.unconfirmedSessions;
  }

  get drops() {
    return this.lab.context.counters.drops;
  }

  get events(): string[] {
    const events: string[] = [];
    for (let event = this.lab.context.events.shift(); event !== undefined; event = this.lab.context.events.shift()) {
      events.push(event.type);
    }
    return events;
  }
}

/** Carries datagrams from one to the other, until neither has anything to say. */
function exchange(a: Side, b: Side, now = 0): void {
  for (let isQuiet = false; !isQuiet;) {
    isQuiet = true;
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const { handshakes } = from.connectionSetup;
      for (
        let out = handshakes.outbox.transmits.shift();
        out !== undefined;
        out = handshakes.outbox.transmits.shift()
      ) {
        isQuiet = false;
        to.connectionSetup.receive(from.endpoint, out.datagram, now);
      }
    }
  }
}

let a: Side;
let b: Side;

beforeEach(() => {
  a = new Side(1);
  b = new Side(2);
});

describe('two nodes after a handshake', () => {
  beforeEach(() => {
    a.connectionSetup.handshakes.dial(0, b.endpoint);
    exchange(a, b);
  });

  it('exchange hello payloads, and the initiator is established at once', () => {
    expect(a.met).toMatchObject([{ endpoint: b.endpoint, hello: b.hello, session: { remoteId: idOf(2) } }]);
  });

  it('establish the responder when the first packet rules out a replay', () => {
    expect([b.met.length, b.pending]).toEqual([0, 1]);
    const session = b.lab.sessions.match(sealedBy(a))!;
    b.connectionSetup.confirm(session, 0);
    expect(b.met).toMatchObject([{ endpoint: a.endpoint, hello: a.hello, session: { remoteId: idOf(1) } }]);
    expect(b.pending).toBe(0);
    checkConnectionSetup(b.connectionSetup);
  });

  it('report the session once, however many packets follow', () => {
    const session = b.lab.sessions.match(sealedBy(a))!;
    b.connectionSetup.confirm(session, 0);
    b.connectionSetup.confirm(session, 0);
    expect(b.met.length).toBe(1);
  });

  it('open no second session for a dial without an expected id', () => {
    a.peers.push(b.lab.context.options.id);
    const other = { address: '10.9.9.9', port: 6969 };
    a.connectionSetup.handshakes.dial(6_000, other);
    exchange(a, b, 6_000);
    expect(a.metAgain).toEqual([{ id: b.lab.context.options.id, endpoint: other }]);
    expect([a.met.length, countDials(a.connectionSetup.handshakes), b.pending]).toEqual([1, 0, 1]);
  });

  it('open a second session for a dial with the expected id, as in a rekey', () => {
    a.peers.push(b.lab.context.options.id);
    a.connectionSetup.handshakes.dial(6_000, b.endpoint, b.lab.context.options.id);
    exchange(a, b, 6_000);
    expect([a.met.length, a.metAgain]).toEqual([2, []]);
  });

  it('forget the handshake when the first packet never comes', () => {
    b.connectionSetup.timeout(b.lab.sessions.deadline());
    expect([b.pending, b.lab.sessions.size]).toEqual([0, 0]);
  });

  it('forget it when its key is removed meanwhile', () => {
    b.connectionSetup.setKeyring(0, OTHER_KEYRING);
    expect([b.pending, b.lab.sessions.size]).toEqual([0, 0]);
    checkConnectionSetup(b.connectionSetup);
  });

  it('hold nothing any more once all keys are wiped', () => {
    a.connectionSetup.wipe();
    b.connectionSetup.wipe();
    expect(a.met[0]!.session.isClosed).toBe(true);
    expect([a.lab.sessions.size, b.lab.sessions.size, b.pending]).toEqual([0, 0, 0]);
  });
});

/** A packet of the session that the side has. */
function sealedBy(side: Side): Uint8Array {
  const datagram = new Uint8Array(24 + 1);
  side.met[0]!.session.seal(datagram, 1, 0);
  return datagram;
}

describe('an unauthenticated sender', () => {
  it('with a malformed hello is counted, and its session ends', () => {
    b.hello = { ...b.hello, incarnation: Number.MAX_SAFE_INTEGER };
    a.connectionSetup.handshakes.dial(0, b.endpoint);
    exchange(a, b);
    expect(a.met).toEqual([]);
    expect([a.drops.malformed, a.lab.sessions.size]).toEqual([1, 0]);
  });

  it('of a short datagram is counted', () => {
    a.connectionSetup.receive(b.endpoint, new Uint8Array(23), 0);
    expect(a.drops).toMatchObject({ short: 1, unreadable: 0 });
  });

  it('of noise is counted', () => {
    a.connectionSetup.receive(b.endpoint, new Uint8Array(300).fill(7), 0);
    expect(a.drops.unreadable).toBe(1);
  });

  it('with another key is reported once in ten seconds, and not answered', () => {
    for (const now of [0, 5_000, 16_000]) {
      const stranger = new Side(3, OTHER_KEYRING);
      stranger.connectionSetup.handshakes.dial(now, a.endpoint);
      exchange(stranger, a, now);
      expect(stranger.lab.context.counters.drops.unreadable).toBe(0);
    }
    expect(a.events).toEqual(['no_key_fits', 'no_key_fits']);
  });

  it('at the address of a member is not reported, as its session may have ended', () => {
    const stranger = new Side(3, OTHER_KEYRING);
    a.members.push(stranger.endpoint);
    stranger.connectionSetup.handshakes.dial(0, a.endpoint);
    exchange(stranger, a);
    expect(a.events).toEqual([]);
  });
});

/** Lets time pass until nobody is dialled any more. */
function giveUp(side: Side): void {
  while (countDials(side.connectionSetup.handshakes) > 0) {
    side.connectionSetup.timeout(side.connectionSetup.handshakes.deadline);
    while (side.connectionSetup.handshakes.outbox.transmits.shift() !== undefined);
  }
}

describe('a dial', () => {
  it('without an answer fails for the expected node', () => {
    a.connectionSetup.handshakes.dial(0, b.endpoint, idOf(2));
    giveUp(a);
    expect([a.failed, a.inhabitants]).toEqual([[idOf(2)], []]);
  });

  it('without an answer or an expected id reports its address', () => {
    a.connectionSetup.handshakes.dial(0, b.endpoint);
    giveUp(a);
    expect([a.failed, a.inhabitants]).toEqual([[], [{ endpoint: b.endpoint, id: undefined }]]);
  });

  it('reports the node at the address, known or not', () => {
    a.connectionSetup.handshakes.dial(0, b.endpoint);
    exchange(a, b);
    a.peers.push(idOf(2));
    a.connectionSetup.handshakes.dial(20_000, b.endpoint);
    exchange(a, b);
    expect(a.inhabitants).toEqual(Array(2).fill({ endpoint: b.endpoint, id: idOf(2) }));
    expect(b.inhabitants).toEqual([]);
  });

  it('to ourselves is noticed', () => {
    a.connectionSetup.handshakes.dial(0, a.endpoint);
    exchange(a, a);
    giveUp(a);
    expect(a.ourselves).toEqual([a.endpoint]);
    expect([a.met, a.inhabitants]).toEqual([[], []]);
  });
});
