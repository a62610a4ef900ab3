import { expect, it } from 'vitest';
import { Backlog } from './backlog-suite.js';

/** Each run of an event must start after all runs of the earlier events of its emitter and key have ended. */
function* findOvertaking({ id, emitter, key, runs }) {
  if (key === undefined || runs.length === 0) return;
  const earlier = this.events.slice(0, id).filter(each => each.emitter === emitter && each.key === key);
  for (const other of earlier) {
    // A run that a crash has cut short has no end.
    const last = Math.max(...other.runs.map(({ startedAt, endedAt }) => endedAt ?? startedAt));
    if (last > runs[0].startedAt) yield `of key ${key} started before ${other.id} had ended`;
  }
}

export function testKeys(seeds) {
  it.each(seeds)('keys keep their order through failures, scaling, scripts and deploys, seed %i', async seed => {
    const backlog = new Backlog(seed, { failEvery: 6, keys: 12 });
    await backlog.run(Object.values(backlog.orderly));
    expect(backlog.listProblems(backlog.findViolations, backlog.findDisorder, findOvertaking)).toEqual([]);
  });

  it.each(seeds)('keys keep their order through crashes, seed %i', async seed => {
    const backlog = new Backlog(seed, { failEvery: 10, keys: 12 });
    const { crashWorker, crashEmitter } = backlog.faults;
    await backlog.run([...Object.values(backlog.orderly), crashWorker, crashWorker, crashEmitter]);
    expect(backlog.listProblems(backlog.findViolations, findOvertaking)).toEqual([]);
  });
}
