import { describe, expect, it } from 'vitest';
import { formatEndpoint } from '../../../lib/engine/index.js';
import { labNode, startLab, tally } from '../../support/nodes/request-lab.js';

function answerWithIcmp(network, caller, closed) {
  network.onDatagram = (from, to) => {
    if (from.address !== caller.node.address.address || to.address !== closed.address) return;
    network.schedule(network.now() + 2, () => caller.reportClosedPort(closed));
  };
}

/** Kills a server on a host that stays up. */
function crash({ network, caller }, server) {
  answerWithIcmp(network, caller, server.node.address);
  server.kill();
}

const isMember = (caller, { node }) => caller.node.members().some(({ id }) => id === node.id);

describe('the only server, when its port is reported closed,', () => {
  it('fails its calls as soon as it is down, and later ones like an absent service', async () => {
    const lab = await startLab(1);
    const { network, caller, servers, send, openLoop } = lab;
    openLoop(10, 500);
    crash(lab, servers[0]);
    const { calls } = openLoop(10, 1_000);
    network.advanceUntil(() => !isMember(caller, servers[0]), 10_000);
    network.advance(10);
    expect(Object.keys(tally(calls)).sort()).toEqual(['GwyhMemberLostError', 'GwyhNoHandlerError']);
    const late = send();
    network.advance(300);
    expect(late.end).toBe('GwyhNoHandlerError');
  });

  it.each([
    ['any member', () => ({}), 'GwyhNoHandlerError'],
    ['that member', ({ node }) => ({ member: node.id }), 'GwyhMemberLostError'],
  ])('fails a call to %s from a caller that has sent nothing there since', async (_, optionsOf, error) => {
    const { network, caller, servers, send } = await startLab(1);
    const [server] = servers;
    const { address } = server.node;
    // In a large cluster, most members hear of a crash only from others.
    server.kill();
    network.advanceUntil(() => !isMember(caller, server), 10_000);
    network.advance(6_000);
    answerWithIcmp(network, caller, address);
    const call = send(optionsOf(server));
    network.advance(300);
    expect(call.end).toBe(error);
  });
});

/** The ends of a call from before the server is down, and of one from after. */
function callWhileBlocked({ network, caller, send }, server) {
  server.freeze(12_000);
  const first = send();
  network.advance(10_000);
  expect(isMember(caller, server)).toBe(false);
  const second = send();
  network.advance(8_000);
  return [first.end, second.end];
}

describe('a server that blocks its event loop until it is down is waited for', () => {
  it('although it had been reported closed, and has answered since', async () => {
    const lab = await startLab(1);
    const [server] = lab.servers;
    lab.openLoop(10, 500);
    lab.caller.reportClosedPort(server.node.address);
    lab.network.advance(500);
    expect(callWhileBlocked(lab, server)).toEqual(['ok', 'ok']);
  });

  it('although another port of its host is closed', async () => {
    const lab = await startLab(1);
    const [server] = lab.servers;
    lab.network.schedule(lab.network.now() + 2_000, () =>
      lab.caller.reportClosedPort({ ...server.node.address, port: 7 }),
    );
    expect(callWhileBlocked(lab, server)).toEqual(['ok', 'ok']);
  });

  it('although its predecessor at that port has just crashed', async () => {
    const lab = await startLab(1);
    const bind = formatEndpoint(lab.servers[0].node.address);
    crash(lab, lab.servers[0]);
    lab.network.advance(6_000);
    lab.network.onDatagram = undefined;
    const successor = labNode(lab.cluster, { bind });
    await successor.node.start();
    await lab.network.run(3_000);
    expect(callWhileBlocked(lab, successor)).toEqual(['ok', 'ok']);
  });
});

describe('a caller that cannot reach a server is not told to check the name', () => {
  it('if it has lost all members', async () => {
    const { network, servers, send } = await startLab(1);
    network.partition([servers[0].endpoint.address]);
    network.advance(60_000);
    const call = send();
    network.advance(300);
    expect(call).toMatchObject({
      end: 'GwyhMemberLostError',
      message: expect.stringContaining('no matching member answers'),
    });
  });

  it('if other members remain', async () => {
    const { network, servers, send } = await startLab([{}, { serves: false }]);
    network.partition([servers[0].endpoint.address]);
    network.advance(60_000);
    const calls = [send(), send({}, { name: 'jbo' })];
    network.advance(300);
    expect(calls).toMatchObject([
      { end: 'GwyhNoHandlerError', message: expect.stringContaining('has crashed or is unreachable') },
      { end: 'GwyhNoHandlerError', message: expect.stringContaining('Check the name') },
    ]);
  });
});
