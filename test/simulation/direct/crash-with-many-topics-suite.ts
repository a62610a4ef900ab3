import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

/** So few members want each of these patterns that its events are sent directly. */
const REPORTS = upTo(5).map(n => `report.${n}`);

export function testCrashWithManyTopics(cases: [others: number, topics: number][]) {
  it.each(cases)(
    'with %i other listeners, one that lacks a crashed emitter’s event from %i topics ago raises missed',
    async (others, topics) => {
      disableRelays();
      const hosts = createSwitch();
      const emitter = await addHost(hosts);
      const audit = await addHost(hosts, { 'config.*': null, 'order.*': null, 'report.*': null });
      const cutOff = await addHost(hosts, { 'config.*': null });
      const bystander = await addHost(hosts, { 'user.*': null, ping: null });
      for (const i of upTo(others)) await addHost(hosts, { [REPORTS[i % REPORTS.length]]: null });
      await joinAll(hosts);
      await Promise.all([emitter.emit('config.changed', 0), hosts.pass(250, 50)]);

      hosts.cut(emitter, cutOff);
      await Promise.all([emitter.emit('config.changed', 1), hosts.pass(5)]);
      // A listener knows only the last topic of a batch, and an event of this size is alone in its batch.
      for (const id of upTo(topics)) void emitter.emit(`order.${id}`, id, 1_024);
      for (const pattern of REPORTS) void emitter.emit(pattern);
      await hosts.pass(200, 10);
      emitter.crash();
      await hosts.pass(15_000, 250);

      expect(audit.got).toHaveLength(2 + topics + REPORTS.length);
      expect([cutOff.ids(), cutOff.missed]).toMatchObject([[0], [{ reason: 'lost', origin: { id: emitter.node.id } }]]);
      // A gossiped position that stands for the oldest topics reaches every member.
      expect(bystander.missed).toHaveLength(others > 64 && topics > 1_024 ? 1 : 0);
    },
  );
}
