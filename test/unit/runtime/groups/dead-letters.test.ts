import { beforeEach, describe, expect, it } from 'vitest';
import { decodeDeadLetter, encodeDeadLetter } from '../../../../lib/runtime/groups/base/dead-letter-messages.js';
import { encodeFailure } from '../../../../lib/runtime/messaging/group-messages.js';
import { Kind, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { encode, ERROR, GroupLab, ONCE, takeEvents, takeKinds } from './group-lab.js';
import { times, TOOL } from '../node-lab.js';

const ORIGIN = { id: 'a'.repeat(32), zone: 'ap' };
const HEIR = { names: null, handling: { heir: true } };
let lab, worker, sequence;

function start(options) {
  [lab, sequence] = [new GroupLab(options), 0];
  // It is still starting, and so is no witness.
  worker = lab.addWorker({ ...ONCE, hasInterest: false });
}
beforeEach(() => start());

const adopt = (header, more) => lab.adopt({ origin: ORIGIN, ...header }, { sequence: ++sequence, ...more });

/** An adopted event of the service "cron" fails. */
function fail(header, bytes = 0) {
  adopt({ deadLettersTo: 'cron', ...header }, { payload: Buffer.alloc(bytes) });
  lab.answer(worker, takeEvents(worker), 'groupDone', encodeFailure(ERROR));
}

const addHeir = fields => lab.add(HEIR, { service: 'cron', ...fields });
const held = () => lab.owner.events.deadLetters.size;
const unstored = () => lab.logs.filter(line => line.includes('DEAD_LETTERS_LOST'));

describe('the dead letter of an adopted event', () => {
  it('tells the heir the event and its outcome', () => {
    const heir = addHeir();
    fail({ service: 'shop' }, 2);
    const letters = heir.take('deadLetter');
    expect(letters.map(({ body }) => decodeDeadLetter(body))).toEqual([
      {
        pattern: 'a',
        sequence: 1,
        group: 'g',
        service: 'shop',
        origin: ORIGIN.id,
        payload: Buffer.alloc(2),
        reason: 'failed',
        mayHaveRun: true,
        attempts: 1,
        error: ERROR,
        member: worker.id,
      },
    ]);
    lab.answer(worker, letters, 'deadLetterTaken');
    expect(held()).toBe(1);
    lab.answer(heir, letters, 'deadLetterTaken');
    lab.pass(60_000);
    expect([held(), unstored(), lab.isIdle]).toEqual([0, [], true]);
  });

  it.each([
    ['was reported by its former owner', { isReported: true }, false],
    ['is stored here', {}, true],
    ['has an emitter that is not known to store any', { deadLettersTo: undefined }, false],
  ])('is not forwarded if it %s', (_, header, isStoredHere) => {
    lab.ownGroups.takesDeadLetters = () => isStoredHere;
    fail(header);
    expect([held(), lab.losses.length]).toEqual([0, 1]);
  });

  it.each([0, 1])('of an emitter that stores none is kept if its service has an heir (%i)', count => {
    const emitter = lab.add({ names: null }, { service: 'cron' });
    times(count, () => addHeir());
    fail({ origin: { id: emitter.id, zone: 'eu' }, deadLettersTo: undefined });
    expect(held()).toBe(count);
  });

  it.each([
    [{ zone: 'us' }, 1],
    [{ zone: 'ap' }, 1],
    [{ zone: 'eu' }, 0],
    [{ zone: 'us', path: 'silent' }, 0],
    [{ zone: 'us', service: 'other' }, 0],
  ])('for zone "us" from zone "ap" goes to an heir with %j %i times', (fields, count) => {
    worker = lab.addWorker({ ...ONCE, hasInterest: false }, { zone: 'us' });
    const heir = addHeir(fields);
    fail({ zones: ['us'] });
    expect(heir.take('deadLetter')).toHaveLength(count);
  });

  it('goes to the next heir after a refusal, and to the first again only in a new stream', () => {
    const [first, second] = times(2, () => addHeir());
    fail();
    lab.answer(first, first.take('deadLetter'), 'deadLetterRefused');
    expect([first, second].map(each => each.take('deadLetter').length)).toEqual([0, 1]);
    lab.renewStream(first);
    fail();
    expect([first, second].map(each => each.take('deadLetter').length)).toEqual([1, 0]);
  });

  it('waits while 64 KiB are unanswered', () => {
    const heir = addHeir();
    times(4, () => fail({}, 40_000));
    const letters = heir.take('deadLetter');
    expect(letters).toHaveLength(2);
    lab.answer(heir, letters.slice(1), 'deadLetterTaken');
    expect(heir.take('deadLetter')).toHaveLength(1);
    lab.pass(40_000);
    expect([held(), unstored()]).toEqual([3, []]);
  });

  it('is logged after requestTimeoutMs without an heir, and further ones are summed up', () => {
    fail();
    lab.pass(1_000);
    times(2, () => fail());
    lab.pass(28_900);
    expect(unstored()).toEqual([]);
    lab.pass(2_000);
    expect([unstored(), held()]).toEqual([
      [expect.stringContaining(`"cron" did not receive 1 dead letter (${ORIGIN.id}:g1)`)],
      0,
    ]);
    lab.delivery.giveUpEvents();
    expect(unstored()[1]).toContain(`2 dead letters (first ${ORIGIN.id}:g2)`);
  });

  it.each([
    ['has a lower "maxMessageBytes"', heir => lab.answer(heir, heir.take('deadLetter'), 'deadLetterDropped')],
    ['shut down before', () => lab.delivery.giveUpEvents()],
  ])('that was sent is logged with "%s"', (text, act) => {
    const heir = addHeir();
    fail();
    act(heir);
    lab.pass(0);
    expect([unstored(), held()]).toEqual([[expect.stringContaining(text)], 0]);
  });

  it('takes memory until an heir has it', () => {
    start({ maxSendQueueBytes: 10_000 });
    const heir = addHeir();
    fail({}, 6_000);
    lab.answer(heir, heir.take('deadLetter'), 'deadLetterTaken');
    fail({}, 6_000);
    expect(unstored()).toEqual([]);
    fail({}, 6_000);
    expect([held(), unstored()]).toEqual([1, [expect.stringContaining('"maxSendQueueBytes"')]]);
  });
});

const letter = loss =>
  encodeDeadLetter(
    { sequence: 1, group: 'g', attempt: 1, pattern: 'a', payload: NO_BYTES, header: { origin: ORIGIN } },
    loss,
  );

describe('an heir', () => {
  it.each([
    ['valid', 'deadLetterTaken', [], letter({ reason: 'noMember' })],
    ['too large', 'deadLetterDropped', ['message_refused'], undefined],
    ['empty', 'deadLetterDropped', ['malformed'], NO_BYTES],
    ['of an unknown reason', 'deadLetterDropped', ['malformed'], letter({ reason: 'toString' })],
    ['without an emitter', 'deadLetterDropped', ['malformed'], encode(1, { header: { reason: 'failed' } })],
  ])('answers a dead letter that is %s with %s', (_, answer, drops, body) => {
    lab.receive({ from: worker.id, kind: Kind.deadLetter, id: 1, body });
    expect([takeKinds(worker), lab.drops]).toEqual([[answer], drops]);
    expect(lab.reasons).toEqual(drops.length > 0 ? [] : [[1, 'noMember', false]]);
  });

  it('refuses dead letters at the end of its shutdown', () => {
    lab.shutdown.enter('refusingDeadLetters', lab.time);
    worker.send('deadLetter', 1, letter({ reason: 'failed' }));
    expect([takeKinds(worker), lab.losses]).toEqual([['deadLetterRefused'], []]);
  });
});

const records = member => member.take('groupsAdopted').map(({ body }) => JSON.parse(Buffer.from(body).toString()));

const finish = () => lab.answer(worker, takeEvents(worker), 'groupDone');

const addOther = (fields, profile) => lab.add({ names: null, ...profile }, fields);

describe('a node that has adopted events', () => {
  it('tells its witnesses of a rise at once, of a fall at intervals, and of the end at once', () => {
    const witness = addOther();
    const counts = () => records(witness).map(each => each.counts);
    times(2, () => adopt());
    expect(counts()).toEqual([[['g', 'a', 1]], [['g', 'a', 2]]]);
    lab.answer(worker, [worker.inbox.pop()], 'groupDone');
    expect(counts()).toEqual([]);
    lab.pass(2_500);
    expect(counts()).toEqual([[['g', 'a', 1]]]);
    finish();
    expect(counts()).toEqual([[]]);
    witness.discardStream();
    lab.pass(10_000);
    expect(counts()).toEqual([]);
  });

  it.each([[['a', 'b']], [['x'.repeat(257)]]])(
    'names no pattern if there are several, or it is long (%#)',
    patterns => {
      const witness = addOther();
      for (const pattern of patterns) adopt({}, { pattern });
      expect(patterns).not.toContain(records(witness).at(-1).counts[0][1]);
    },
  );

  it('chooses three witnesses, on other hosts and then of other services first', () => {
    const { host } = lab.node.instance;
    const members = [{ host }, { host, service: 'mail' }, {}, { service: 'mail' }].map(fields => addOther(fields));
    adopt();
    expect(records(members[3])[0].witnesses).toEqual([3, 2, 1].map(i => members[i].id));
    expect(records(members[0])).toEqual([]);
    members[2].become('down');
    lab.pass(2_500);
    expect(records(members[0])[0].witnesses).toEqual([3, 1, 0].map(i => members[i].id));
  });

  it('chooses no tool, no draining or silent member, and nobody twice', () => {
    for (const fields of [TOOL, { isObserver: true }, { path: 'silent' }]) addOther(fields);
    addOther({}, { handling: { draining: true } });
    const witness = addOther();
    times(2, () => adopt());
    expect(records(witness).at(-1).witnesses).toEqual([witness.id]);
  });

  it("repeats the record when a witness's stream was discarded", () => {
    const witness = addOther();
    adopt();
    records(witness);
    for (const member of [addOther({ path: 'silent' }), witness]) {
      member.discardStream();
      lab.pass(0);
    }
    expect(records(witness)).toHaveLength(1);
  });

  it('names the emitter until its dead letter has been taken', () => {
    const emitter = lab.add({ ...HEIR, hasInterest: false }, { service: 'cron' });
    const origin = { id: emitter.id, zone: 'eu' };
    adopt();
    adopt({ origin });
    expect(records(emitter)).toEqual([]);
    takeEvents(worker);
    fail({ origin });
    lab.pass(2_500);
    expect(records(emitter).at(-1).emitters).toEqual([emitter.id]);
    lab.answer(emitter, emitter.take('deadLetter'), 'deadLetterTaken');
    lab.pass(5_000);
    expect(records(emitter).map(({ emitters }) => emitters)).toEqual([[]]);
  });
});

const report = (count, witnesses = [lab.self]) =>
  worker.send(
    'groupsAdopted',
    0,
    Buffer.from(
      JSON.stringify({
        witnesses: witnesses.map(({ id }) => id),
        counts: count > 0 ? [['g', 'a', count]] : [],
        emitters: [],
      }),
    ),
  );

function lose(state = 'down') {
  worker.become(state);
  worker.discardStream();
}

describe('a witness', () => {
  it.each([
    [1, 'up to 1 event may'],
    [3, 'up to 3 events may'],
  ])('reports %i events once if their owner crashes', (count, text) => {
    const name = lab.nameOf(worker);
    report(count);
    worker.discardStream();
    expect(lab.logs).toEqual([]);
    lose();
    lab.delivery.stop();
    expect([lab.logs, lab.delivery.metrics.groupEventsLost, lab.losses]).toEqual([
      [expect.stringContaining(`${text} have been lost with ${name}`)],
      count,
      [],
    ]);
  });

  it.each([
    ['the owner has finished them', 0, () => [report(2), report(0), lose()]],
    ['the owner has left', 0, () => [report(2), lose('left')]],
    ['an earlier witness is live', 0, () => [report(2, [lab.add(), lab.self]), lose()]],
    ['the earlier witness is gone', 2, () => [report(2, [ORIGIN, lab.self]), lose()]],
    ['it closes while the owner is down', 2, () => [report(2), worker.become('down'), lab.delivery.stop()]],
  ])('when %s, counts %i events as lost', (_, count, act) => {
    act();
    expect(lab.delivery.metrics.groupEventsLost).toBe(count);
  });
});
