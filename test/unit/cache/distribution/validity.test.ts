import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { decodePacket, encodePacket } from '../../../../lib/cache/base/packet.js';
import { Validity } from '../../../../lib/cache/distribution/validity.js';
import { applyOwnOptions, basesOf, describeEntry } from '../../../../lib/cache/distribution/value-header.js';
import { keyTag } from '../../../../lib/cache/entries/dependencies.js';
import { createParts } from '../cache-lab.js';

/** The clock of the process is 50 s ahead of that of the node. */
const instantAt = nodeAt => ({ nodeAt, processAt: nodeAt + 50_000 });
const START = instantAt(1_000);
const HEADER = {
  own: [['own'], 0, Infinity, 0],
  inherited: [[['inner'], -300, -400, 250]],
  omitsInherited: false,
  loadedMs: 20,
  freshUntilMs: 900,
  trustedUntilMs: 800,
  recheckMs: 700,
};

describe('a fetched value', () => {
  let now, recent, client, validity;
  function create(options) {
    now = 0;
    ({ recent, client } = createParts({ crashTtlMs: 100, ...options }, () => now));
    validity = new Validity(client, recent, 5_000);
  }
  beforeEach(() => create({ commitLagMs: 0 }));
  const judge = (missAt = 1_100, more = {}) => validity.judge('/k', { ...HEADER, ...more }, START, instantAt(missAt));
  const invalidate = (at, id, kind = 'tag') => [(now = at), recent.record({ kind, id })];

  it('has the deadlines of its load, on the clocks of the reader', () => {
    expect(judge()).toEqual({ expiresAt: 51_900, trustedUntil: 1_800, recheckAt: 51_700 });
  });

  it.each(['freshUntilMs', 'trustedUntilMs', 'recheckMs'])('serves only a miss before its %s', name => {
    expect([1_099, 1_100].map(at => judge(at, { [name]: 100 }) !== undefined)).toEqual([true, false]);
  });

  it.each([
    ['its key was invalidated before the load', true, () => invalidate(999, '/k', 'key')],
    ['its key was invalidated at the start', false, () => invalidate(1_000, '/k', 'key')],
    ['its tag was invalidated at the start', false, () => invalidate(1_000, 'own')],
    ['an inner tag was invalidated after the inner load', false, () => invalidate(700, 'inner')],
    ['another tag was invalidated', true, () => invalidate(1_050, 'other')],
    ['the reader was flushed after the inner load', false, () => [(now = 700), (recent.completeSince = now)]],
    ['a crash puts the inner load in doubt', false, () => [(now = 800), client.crashes.record()]],
  ])('is accepted if %s: %s', (_, isAccepted, act) => {
    act();
    expect(judge() !== undefined).toBe(isAccepted);
  });

  it('is accepted despite an invalidation after the miss, if its load began after the miss too', () => {
    invalidate(1_050, 'own');
    expect(judge(900, { inherited: [] })).toBeDefined();
  });

  it('is trusted only until a lagging source has caught up, and rechecked for a late commit', () => {
    create({ commitLagMs: 16_000 });
    performance.now = () => 50_600;
    onTestFinished(() => void delete performance.now);
    invalidate(600, 'inner');
    recent.commits.record({ kind: 'tag', id: 'inner' });
    expect(judge(800, { recheckMs: Infinity })).toEqual({ expiresAt: 51_900, trustedUntil: 850, recheckAt: 51_600 });
  });
});

describe("the reader's own options", () => {
  const READ = { tags: ['mine', 'own'], inherit: true, settings: { sourceLagMs: 30, ttlMs: 100 } };
  const apply = (read, header) => applyOwnOptions({ ...READ, ...read }, 'value', { ...HEADER, ...header });

  it('add its tags, and can only shorten the lifetime or lengthen the lag', () => {
    expect(apply({ computeTags: value => [value] })).toMatchObject({
      own: [['mine', 'own', 'value'], 0, Infinity, 30],
      freshUntilMs: 120,
    });
    expect(apply({}, { own: [[], 0, 0, 40], freshUntilMs: 50 })).toMatchObject({
      own: [READ.tags, 0, 0, 40],
      freshUntilMs: 50,
    });
  });

  it('refuse a value without the inherited tags that they need, or for which they throw', () => {
    expect([true, false].map(inherit => apply({ inherit }, { omitsInherited: true }) !== undefined)).toEqual([
      false,
      true,
    ]);
    expect(apply({ computeTags: () => JSON.parse('{') })).toBeUndefined();
  });
});

describe('the header of a value', () => {
  const ENTRY = {
    tags: ['own', 'inner', 'rest'],
    ownTagCount: 1,
    freshUntil: 51_900,
    trustedUntil: 1_800,
    recheckAt: Infinity,
  };
  const INNER = { tags: ['inner'], startedAt: 0, handlerStartedAt: 49_000, sourceLagMs: 7 };
  const FACTS = { oldestAt: -2_000, handlerStartedAt: Infinity, longestSourceLagMs: 90 };
  function send(inherit, entry, facts) {
    performance.now = () => 51_020;
    onTestFinished(() => void delete performance.now);
    const header = describeEntry(
      { inherit, settings: { sourceLagMs: 5 } },
      { ...ENTRY, ...entry },
      { ...FACTS, ...facts },
      START,
    );
    return decodePacket(encodePacket({ header })).message.header;
  }
  const WORST = { startedAt: -2_003, handlerStartedAt: -Infinity, sourceLagMs: 90 };

  it('dates each inner load a thousandth earlier, and assumes the worst of the other tags', () => {
    const header = send(true, { bases: [{}, INNER] });
    expect(header).toMatchObject({
      omitsInherited: false,
      loadedMs: 20,
      freshUntilMs: 900,
      trustedUntilMs: 800,
      recheckMs: Infinity,
    });
    expect(basesOf('/k', header, START)).toEqual([
      { tags: [keyTag('/k'), 'own'], startedAt: 1_000, handlerStartedAt: Infinity, sourceLagMs: 5 },
      { ...INNER, startedAt: -1, handlerStartedAt: 48_998 },
      { tags: ['rest'], ...WORST },
    ]);
  });

  it.each([
    [-2_000, true, WORST],
    [Infinity, false, { startedAt: 1_000 }],
  ])('without inherit, after reads from %d ms, omits inherited tags: %s', (oldestAt, omitsInherited, own) => {
    const header = send(false, { tags: ['own'] }, { oldestAt });
    expect([header, basesOf('/k', header, START)]).toMatchObject([{ omitsInherited }, [own]]);
  });
});
