import { describe, expect, it } from 'vitest';
import { watch } from '../../../../support/nodes/wired-node.js';
import { idOf, RoutingLab } from '../lab.js';

/** Plays a script for the first of two members. A number lets that many milliseconds pass. */
function play(script, options = {}) {
  const lab = new RoutingLab(options);
  const { reachability } = lab.messaging;
  const [member, other] = [lab.add(), lab.add()];
  const goneAt = [];
  watch(lab.messaging, 'abandon', () => goneAt.push(lab.elapsedMs));
  const steps = {
    closed: () => reachability.portClosed(member.endpoint),
    otherClosed: () => reachability.portClosed(other.endpoint),
    relayed: () => (member.isRelayed = true),
    abandoned: () => reachability.abandoned(member.id),
  };
  for (const path of ['responsive', 'silent', 'cut']) steps[path] = () => member.setPath(path);
  for (const state of ['up', 'suspect', 'down', 'left']) steps[state] = () => member.become(state);
  for (const step of script) (steps[step] ?? (() => lab.network.advance(step)))();
  return { lab, reachability, member, goneAt };
}

it.each([
  [['down'], 17_000],
  [['down', 500, 'down'], 17_000],
  [['left'], 0],
  [['abandoned', 'down'], 0],
  [['down', 500, 'up'], undefined],
  [['down', 500, 'suspect'], undefined],
  [['down', 500, 'abandoned'], undefined],
  [['down', 500, 'up', 'down'], 17_500],
  [['closed'], undefined],
  [['closed', 'down'], 0],
  [['down', 500, 'closed'], 500],
  [['down', 500, 'otherClosed'], 17_000],
  [['closed', 'suspect', 'silent', 'down'], 0],
  [['closed', 'suspect', 'up', 'down'], 17_000],
  [['closed', 'responsive', 'down'], 17_000],
  [['closed', 'relayed', 'down'], 17_000],
  [['closed', 19_999, 'down'], 19_999],
  [['closed', 20_000, 'down'], 37_000],
])('after %j, a member is given up at %s ms', (script, at) => {
  expect(play([...script, 60_000]).goneAt).toEqual(at === undefined ? [] : [at]);
});

it('a member does not linger if it takes 20 s to be reported down', () => {
  expect(play(['down'], { detectionTimeMs: 20_000 }).goneAt).toEqual([0]);
});

it.each([
  [[], 'responsive'],
  [['silent'], 'silent'],
  [['down', 'silent'], 'silent'],
  [['left', 'silent'], 'responsive'],
  [['abandoned', 'silent'], 'lost'],
  [['abandoned', 'responsive'], 'responsive'],
  [['silent', 'left', 'abandoned'], 'responsive'],
])('after %j, the path to a member is %s', (script, path) => {
  expect(play(script).reachability.pathOf(idOf(1))).toBe(path);
});

it.each([
  [['suspect'], true],
  [['silent', 'suspect'], true],
  [['silent', 'suspect', 'up'], false],
])('after %j, a member is a suspect: %s', (script, isSuspect) => {
  expect(play(script).reachability.healthOf(idOf(1)).isSuspect).toBe(isSuspect);
});

it('only the drain of a known member is remembered', () => {
  const { reachability } = play([]);
  for (const number of [1, 9]) reachability.markDraining(idOf(number));
  expect([1, 2, 9].map(number => reachability.isDraining(idOf(number)))).toEqual([true, false, false]);
});

describe('a cut path', () => {
  it('is logged once, and so is its return', () => {
    const lines = [];
    const log = line => line.includes(' answers ') && lines.push(line);
    play(['silent', 'responsive', 'cut', 'silent', 'cut', 'responsive', 'responsive'], {
      logger: { log, warn: log, error: log },
    });
    expect(lines).toEqual([
      expect.stringContaining('but not this node. Requests avoid it'),
      expect.stringContaining('answers this node again.'),
    ]);
  });

  it('is not taken for mended while a relay carries the answers', () => {
    const { lab, reachability, member } = play(['relayed']);
    for (const id of [member.id, idOf(9)]) lab.report({ type: 'unicast_relayed', id, isCut: true });
    member.setPath('responsive');
    expect(lab.logs).toEqual([expect.stringContaining('Another member relays its messages')]);
    expect(reachability.healthOf(member.id).isCutLogged).toBe(true);
  });
});
