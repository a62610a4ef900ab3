// Real TLS, HTTP/2 and WebSocket connections, and operations on them that make Node.js call back into JavaScript at once.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { Duplex } from 'node:stream';
import tls from 'node:tls';
import { WebSocket, WebSocketServer } from 'ws';

// A pre-shared key needs no certificate.
const psk = randomBytes(32);
const CIPHERS = { ciphers: 'PSK+HIGH', maxVersion: 'TLSv1.2' };
const SERVER = { ...CIPHERS, pskCallback: () => psk };
const CLIENT = { ...CIPHERS, pskCallback: () => ({ psk, identity: 'test' }), checkServerIdentity: () => undefined };

const ignoreErrors = emitter => emitter.on('error', () => {});
const next = async (emitter, event) => ignoreErrors((await once(emitter, event))[0]);

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server;
}

const tlsServer = await listen(tls.createServer(SERVER));
const http2Server = await listen(http2.createSecureServer(SERVER));
const httpsServer = await listen(https.createServer(SERVER));
const webSocketServer = new WebSocketServer({ server: httpsServer });

const connect = server => ignoreErrors(net.connect(server.address().port, '127.0.0.1'));
const secure = (socket, options) => ignoreErrors(tls.connect({ ...CLIENT, ...options, socket }));

/** Each opens a connection, and resolves with a function that uses and resets it. */
const OPENERS = [
  async function tlsOverStream() {
    const raw = connect(tlsServer);
    const stream = new Duplex({ read() {}, write: (chunk, _, done) => raw.write(chunk, done) });
    raw.on('data', chunk => stream.push(chunk));
    const client = secure(ignoreErrors(stream));
    await Promise.all([next(tlsServer, 'secureConnection'), once(client, 'secureConnect')]);
    return () => {
      client.write('query');
      raw.resetAndDestroy();
    };
  },
  async function resetTls() {
    const raw = connect(tlsServer);
    secure(raw);
    const accepted = await next(tlsServer, 'secureConnection');
    return () => {
      raw.resetAndDestroy();
      accepted.write('reply');
    };
  },
  async function resetHttp2() {
    const raw = connect(http2Server);
    const createConnection = () => secure(raw, { ALPNProtocols: ['h2'] });
    const client = ignoreErrors(http2.connect('https://127.0.0.1', { createConnection }));
    ignoreErrors(client.request({ ':method': 'POST' })).write('request');
    const stream = await next(http2Server, 'stream');
    const session = ignoreErrors(stream.session);
    return () => {
      raw.resetAndDestroy();
      stream.respond();
      stream.write('reply');
      session.destroy();
      client.destroy();
    };
  },
  async function resetWebSocket() {
    const raw = connect(httpsServer);
    const client = ignoreErrors(new WebSocket('wss://127.0.0.1', { createConnection: () => secure(raw) }));
    const [accepted] = await Promise.all([next(webSocketServer, 'connection'), once(client, 'open')]);
    return () => {
      raw.resetAndDestroy();
      accepted.send('event');
      accepted.terminate();
    };
  },
];

/** Opens a connection of each kind. Resolves with a function that uses and resets them all. */
export async function openConnections() {
  const resets = [];
  for (const open of OPENERS) resets.push(await open());
  return () => resets.forEach(reset => reset());
}

/** Resolves with a function that makes `onData` run as an I/O callback, in the next turn of the event loop. */
export async function openSignal(onData) {
  const server = await listen(net.createServer(socket => socket.on('data', onData)));
  const client = connect(server).setNoDelay();
  await once(server, 'connection');
  return () => client.write('x');
}
