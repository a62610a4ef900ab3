import { describe, expect, it } from 'vitest';
import { Lab } from './handshake-lab.js';

function startLab() {
  const lab = new Lab();
  const [node, other] = [lab.node(), lab.node()];
  const hail = (occupant?: string) => node.handshakes.initiator.hail(lab.now, other.endpoint, occupant);
  const outcomes = () => node.events.map(({ type }) => type);
  return { lab, node, other, hail, outcomes };
}

/** Leaves a dial pending, in a pause between its Hellos. */
function dialInVain({ lab, node, other }: ReturnType<typeof startLab>) {
  lab.lose = () => true;
  node.dial(other);
  lab.runFor(10_000);
  lab.lose = () => false;
}

describe('a hail', () => {
  it('connects to a new node at once, although a dial is backing off', () => {
    const setup = startLab();
    dialInVain(setup);
    setup.hail();
    setup.lab.runFor(250);
    expect(setup.outcomes()).toEqual(['established']);
  });

  it('makes no new session with the occupant, and does not delay a later dial', () => {
    const { lab, node, other, hail, outcomes } = startLab();
    hail(other.id);
    lab.runFor(250);
    expect(outcomes()).toEqual(['known']);
    expect(node.dial(other, other.id)).toBe('started');
  });

  it('makes a session with the occupant if that is dialled in the meantime', () => {
    const { lab, node, other, hail, outcomes } = startLab();
    hail(other.id);
    node.dial(other, other.id);
    lab.runFor(250);
    expect(outcomes()).toEqual(['established']);
  });
});

it('a pending dial sends one more Hello when a new member is dialled at its address', () => {
  const setup = startLab();
  const { lab, node, other } = setup;
  dialInVain(setup);
  const sentBefore = lab.sent.length;
  for (let i = 0; i < 3; i++) node.dial(other, other.id);
  lab.runFor(1);
  expect(lab.sent.length - sentBefore).toBe(1);
  lab.runFor(250);
  expect(setup.outcomes()).toEqual(['established']);
});
