import { beforeEach, describe, expect, it } from 'vitest';
import { DatagramSize } from '../../../../lib/engine/peers/datagram-size.js';
import { SizeTrial } from '../../../../lib/engine/peers/size-trial.js';
import { EngineLab } from '../../../support/engine/engine-lab.js';

let context, size, now, warnings, isReady;

function start({ isSameHost = false, maxDatagramBytes = 1_200 } = {}) {
  ({ context } = new EngineLab({ maxDatagramBytes, forbidsFragments: true }));
  [now, warnings, isReady] = [0, [], false];
  const host = { roundTripMs: () => 40, probeReady: () => (isReady = true), narrowed: bytes => warnings.push(bytes) };
  size = new DatagramSize(context, host);
  size.begin(isSameHost);
}

beforeEach(() => start());

/** Answers the probes that fit until the check is over. Returns the sizes of all but the small ones. */
function finish(mtu) {
  const probes = [];
  while (context.timers.size > 0) {
    context.timers.fireDue((now = context.timers.deadline()));
    while (isReady) {
      isReady = false;
      const { bytes, token } = size.nextProbe();
      if (bytes > 48) probes.push(bytes);
      if (bytes <= mtu) size.answered(token);
    }
  }
  return probes;
}

function repair(bytes = 1_200, count = 3) {
  for (let i = 0; i < count; i++) size.sent(bytes, 'repair', now);
}

describe('a check of the size in use', () => {
  it.each([
    [600, 'repair', 3, true],
    [600, 'repair', 2, false],
    [512, 'repair', 9, false],
    [600, 'data', 9, false],
    [600, 'control', 3, true],
  ])('after datagrams of %i bytes with %s, %i times, starts: %s', (bytes, content, count, starts) => {
    for (let i = 0; i < count; i++) size.sent(bytes, content, 0);
    expect([size.isChecking, finish(1_200), size.isChecking]).toEqual([starts, starts ? [1_200] : [], false]);
  });

  it.each([
    ['the size has passed', () => [repair(), finish(1_200), (now += 5_000)]],
    ['the node is behind', () => context.overload.woke(100, 0)],
  ])('is not started by control frames if %s', (_, prepare) => {
    prepare();
    for (let i = 0; i < 9; i++) size.sent(1_200, 'control', now);
    expect(size.isChecking).toBe(false);
  });

  it.each([
    [[[3, 3]], true],
    [[[4, 3]], false],
    [
      [
        [5, 1],
        [3, 4],
      ],
      true,
    ],
    [
      [
        [5, 2],
        [3, 4],
      ],
      false,
    ],
  ])('after reports with [sent, missing in all] of %j starts: %s', (reports, starts) => {
    for (const [sent, missing] of reports) {
      for (let i = 0; i < sent; i++) size.sent(1_200, 'data', 0);
      size.reported(missing, 0);
    }
    expect(size.isChecking).toBe(starts);
  });

  it.each([
    ['success', 1_200],
    ['an outage', 0],
  ])('changes nothing after %s, and is repeated no sooner than 5 s later', (_, mtu) => {
    repair();
    finish(mtu);
    expect([size.bytes, warnings, context.counters.blackHoles]).toEqual([1_200, [], 0]);
    now += 4_999;
    repair();
    expect(size.isChecking).toBe(false);
    now += 1;
    repair(1_200, 1);
    expect(size.isChecking).toBe(true);
  });

  it.each([
    ['new signs of loss', () => [size.sent(1_200, 'data', now), size.suspect(2, now)]],
    ['a new large datagram', () => size.suspect(3, now)],
  ])('needs %s after the last', (_, suspect) => {
    repair();
    finish(1_200);
    now += 5_000;
    suspect();
    expect(size.isChecking).toBe(false);
  });

  it.each([
    ['signs of loss', () => repair()],
    ['a request for it', () => size.checkBase(now)],
    ['a wish for more', () => size.wantLarger(now)],
  ])('is not begun again by %s', (_, disturb) => {
    start({ maxDatagramBytes: 1_452 });
    repair();
    context.timers.fireDue(0);
    disturb();
    expect(context.timers.deadline()).toBe(65);
  });

  it('sends two large probes into an outage, and ends after twelve rounds', () => {
    repair();
    expect([finish(0), now]).toEqual([[1_200, 1_200], 12 * 65]);
  });
});

const recheck = mtu => [(now += 5_000), size.wantLarger(now), finish(mtu)][2];

const limits = () => [size.bytes, size.base, size.bulkBytes, size.frameBytes + 24, size.unicastFrameBytes + 24];

describe('a path that drops full datagrams', () => {
  let probes;

  beforeEach(() => {
    repair();
    probes = finish(1_000);
  });

  it('gets 24 chances before frames are dropped', () => {
    expect(probes.filter(bytes => bytes === 1_200)).toHaveLength(24);
  });

  it('is measured to the byte, and reported and counted once', () => {
    expect([limits(), size.isKnownToFail(1_000), size.isKnownToFail(1_001)]).toEqual([
      Array(5).fill(1_000),
      false,
      true,
    ]);
    size.wantLarger(now + 4_999);
    expect(size.isChecking).toBe(false);
    expect(recheck(1_000)).toEqual(Array(4).fill(1_001));
    expect([warnings, context.counters.blackHoles]).toEqual([[1_000], 1]);
  });

  it('is used in full again once it has widened, and reported again if it narrows', () => {
    recheck(1_500);
    expect(limits()).toEqual(Array(5).fill(1_200));
    repair();
    finish(1_100);
    expect(warnings).toEqual([1_000, 1_100]);
  });

  it.each([
    [1_000, [1_000], [1_000, 1_001]],
    [700, [1_000, 700], [1_000, 756]],
  ])('is checked at its limit after losses: at %i bytes it reports %j', (mtu, reported, firstSizes) => {
    repair(1_000);
    expect([...new Set(recheck(mtu))].slice(0, 2)).toEqual(firstSizes);
    expect([warnings, size.bytes]).toEqual([reported, mtu]);
  });

  it('is forgotten at another address, where a check may start at once', () => {
    size.begin(false);
    expect(limits()).toEqual(Array(5).fill(1_200));
    repair();
    finish(1_000);
    expect(warnings).toEqual([1_000, 1_000]);
  });
});

it.each([
  [1_500, 1_452, 1_452],
  [20_000, 16_384, 16_384],
  [65_000, 16_384, 65_000],
])('a loopback interface that carries %i bytes gets datagrams of %i, and of %i in bulk', (mtu, bytes, bulkBytes) => {
  start({ isSameHost: true });
  repair(65_000);
  finish(mtu);
  expect([size.bytes, size.bulkBytes, size.frameBytes, warnings]).toEqual([bytes, bulkBytes, 1_176, []]);
});

describe('a raised size', () => {
  beforeEach(() => {
    start({ maxDatagramBytes: 8_952 });
    size.wantLarger(0);
    finish(1_402);
  });

  it('is for new unicast data, and its probes are counted', () => {
    expect([size.unicastFrameBytes, size.frameBytes, size.bulkBytes]).toEqual([1_378, 1_176, 1_402]);
    expect(context.counters).toMatchObject({ sizeProbes: 3, sizeProbesLost: 1 });
  });

  it('is checked when all datagrams of that size are missing, although the smaller ones arrive', () => {
    for (const bytes of [1_402, 1_402, 1_402, 1_200, 1_200]) size.sent(bytes, 'data', now);
    size.reported(3, now);
    expect([[...new Set(finish(1_300))], size.bytes, warnings]).toEqual([[1_402, 1_200], 1_200, []]);
  });

  it('is sought at once at another address', () => {
    size.begin(false);
    size.wantLarger(now);
    finish(1_452);
    expect(size.bytes).toBe(1_452);
  });
});

function round(trial) {
  trial.beginRound();
  const probes = [];
  while (trial.hasProbe) probes.push(trial.nextProbe());
  return probes;
}

describe('a size trial', () => {
  it('queues no more probes while those of the last round wait', () => {
    const trial = new SizeTrial(1_200, 0, 4, false, false);
    trial.beginRound();
    expect(round(trial).map(({ bytes }) => bytes)).toEqual([1_200, 48]);
  });

  it('does not hold the answer to a lone small probe against the size', () => {
    const trial = new SizeTrial(1_200, 0, 1, false, false);
    const [lone] = [round(trial), round(trial), round(trial)][2];
    expect([trial.answered(lone.token), trial.verdict]).toEqual([true, undefined]);
    trial.answered(round(trial)[1].token);
    expect(trial.verdict).toBe('failed');
  });

  it('takes no answer to an earlier trial', () => {
    const [earlier, later] = [0, 1].map(number => new SizeTrial(1_200, number, 1, false, false));
    expect(round(earlier).map(({ token }) => later.answered(token))).toEqual([false, false]);
  });
});
