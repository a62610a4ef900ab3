import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, it } from 'vitest';

const atOnce = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));
const upTo = count => Array.from({ length: count }, (_, i) => i + 1);
const HOUR = 3_600_000;

/** Tests `subject.values` and `subject.codes`, which are set before the first test. `subject.sql()` returns rows. */
export function testDurableValues(subject) {
  let values, codes, sql;
  const expireAll = () => sql("UPDATE durable_values SET expires_at = '2020-01-01'");

  beforeEach(async () => {
    ({ values, codes, sql } = subject);
    await sql('DELETE FROM durable_values');
  });

  it('keep any text under exactly its key', async () => {
    const entries = [
      ['a', ''],
      ['A', '007'],
      ['a ', '{"it\'s": "\\ ? $1"}'],
      ['ä🔑', '🙂'.repeat(50_000)],
    ];
    await values.set('a', 'old', 1);
    for (const [key, value] of entries) await values.set(key, value);
    for (const [key, value] of entries) expect(await values.get(key)).toBe(value);
    await values.delete('a');
    expect([await values.get('a'), await values.get('A')]).toEqual([null, '007']);
  });

  it('expire a value and a count after the time that their first call has set', async () => {
    await Promise.all([values.set('value', 'x', 1_000), values.setIfAbsent('lock', 'x', 1_000)]);
    await values.increment('count', 1, 1_000);
    await Promise.all([values.increment('count', 1, HOUR), values.setIfAbsent('lock', 'y', HOUR)]);
    await values.set('kept', 'x', 60_000);
    await sleep(1_100);
    const read = await Promise.all(['value', 'lock', 'count', 'kept'].map(key => values.get(key)));
    expect(read).toEqual([null, null, null, 'x']);
    expect(await values.deleteIfEqual('lock', 'x')).toBe(false);

    await values.deleteExpired();
    expect(await sql('SELECT name FROM durable_values')).toHaveLength(1);
  });

  it('let one of 50 concurrent calls set a value that is new, expired or deleted', async () => {
    for (const remove of [() => {}, expireAll, () => values.delete('lock')]) {
      await remove();
      const wins = await atOnce(50, i => values.setIfAbsent('lock', String(i), HOUR));
      expect(wins.filter(Boolean)).toHaveLength(1);
      expect(await values.get('lock')).toBe(String(wins.indexOf(true)));
    }
  });

  it('give each of 100 concurrent increments its own count, also after an expiry', async () => {
    for (let round = 0; round < 2; round++) {
      const counts = await atOnce(100, () => values.increment('count', 1, HOUR));
      expect(counts.toSorted((a, b) => a - b)).toEqual(upTo(100));
      await expireAll();
    }
  });

  it('count by any integer, and refuse to count text', async () => {
    const counts = [];
    for (const by of [-3, 3, 0, 2 ** 40, -(2 ** 41)]) counts.push(await values.increment('count', by));
    expect(counts).toEqual([-3, 0, 0, 2 ** 40, -(2 ** 40)]);
    await values.set('text', 'many');
    await expect(values.increment('text')).rejects.toThrow(/many/);
    await expect(values.increment('count', 0.5)).rejects.toThrow(/integer/);
  });

  it('give a lock to one holder at a time, while expired rows are being deleted', async () => {
    const holders = new Set();
    const sizes = new Set();
    await atOnce(8, async holder => {
      for (let turn = 0; turn < 40; turn++) {
        await Promise.all([values.set(`brief:${turn % 3}`, '', 0), values.deleteExpired()]);
        if (!(await values.setIfAbsent('lock', String(holder), HOUR))) continue;
        sizes.add(holders.add(holder).size);
        expect(await values.deleteIfEqual('lock', 'other')).toBe(false);
        holders.delete(holder);
        expect(await values.deleteIfEqual('lock', String(holder))).toBe(true);
      }
    });
    expect([...sizes]).toEqual([1]);
  });

  it('accept only the latest code, once, and then restore the attempts', async () => {
    for (let login = 0; login < 7; login++) expect(await codes.redeem('ann', await codes.issue('ann'))).toBe(true);
    await values.set('code:ann', 'earlier');
    const code = await codes.issue('ann');
    expect(await codes.redeem('ann', 'earlier')).toBe(false);
    expect((await atOnce(4, () => codes.redeem('ann', code))).filter(Boolean)).toHaveLength(1);
  });

  it('accept no code that has expired, and no other type of value', async () => {
    const code = await codes.issue('ann');
    for (const wrong of [undefined, 0, { value: 1 }]) expect(await codes.redeem('ann', wrong)).toBe(false);
    await expireAll();
    expect(await codes.redeem('ann', code)).toBe(false);
  });

  it('refuse a new code after five wrong attempts, until those have expired', async () => {
    await codes.issue('ann');
    await atOnce(5, () => codes.redeem('ann', 'wrong'));
    expect(await codes.redeem('ann', await codes.issue('ann'))).toBe(false);
    expect(await codes.redeem('bob', await codes.issue('bob'))).toBe(true);
    await expireAll();
    expect(await codes.redeem('ann', await codes.issue('ann'))).toBe(true);
  });
}
