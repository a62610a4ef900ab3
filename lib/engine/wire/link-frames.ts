/** The frames that keep a link alive and measure its path. Each reader returns undefined if the frame is malformed. */
import { FIXED_ELEMENTS, Frame } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

export const PATH_TOKEN_BYTES = 8;

export const REPORT_REQUEST = Uint8Array.of(0x91, Frame.reportRequest);

interface Heartbeat {
  readonly token: number;
  readonly roles: number;
  readonly digest: number;
  /** In a reply, how long the heartbeat may have waited for the peer, in ms; µs on the wire. */
  readonly waitedMs: number;
}

/** What a peer reports of the datagrams that it got. Times are in ms, and in µs on the wire. */
export interface Report {
  /** Counter of the datagram that requested the report. */
  readonly counter: number;
  /** Datagrams of this session that arrived so far, and when that one did, by the peer's clock. */
  readonly received: number;
  readonly arrivedAt: number;
  /** The receive window, in `costOf` units. */
  readonly window: number;
  /** How much earlier that datagram may have arrived, if the peer was stalled or busy. Default: 0. */
  readonly waitedMs?: number;
}

interface ReportFrame extends Required<Report> {
  readonly session: number;
}

/** `[1, token, roles, digest]`, or the reply `[2, token, roles, digest, waited?]`. */
export function writeHeartbeat(writer: MessagePackWriter, type: number, heartbeat: Heartbeat): Uint8Array {
  const { token, roles, digest, waitedMs } = heartbeat;
  const elements = [type, token, roles, digest];
  if (waitedMs > 0) elements.push(toMicroseconds(waitedMs));
  return writer.frame(elements);
}

/** @param length that of a reply, which is then read to its end. */
export function readHeartbeat(reader: MessagePackReader, length = 0): Heartbeat | undefined {
  const heartbeat = {
    token: reader.uint(),
    roles: reader.uint(),
    digest: reader.uint(),
    waitedMs: reader.optionalUint(length - FIXED_ELEMENTS[Frame.heartbeatReply]!) / 1_000,
  };
  return reader.failed ? undefined : heartbeat;
}

export function writeReport(writer: MessagePackWriter, report: ReportFrame): Uint8Array {
  const { session, counter, received, arrivedAt, window, waitedMs } = report;
  const elements = [Frame.report, session, counter, received, toMicroseconds(arrivedAt), window];
  if (waitedMs > 0) elements.push(toMicroseconds(waitedMs));
  return writer.frame(elements);
}

/** Reads the frame to its end. */
export function readReport(reader: MessagePackReader, length: number): ReportFrame | undefined {
  const report = {
    session: reader.uint(),
    counter: reader.uint(),
    received: reader.uint(),
    arrivedAt: reader.uint() / 1_000,
    window: reader.uint(),
    waitedMs: reader.optionalUint(length - FIXED_ELEMENTS[Frame.report]!) / 1_000,
  };
  return reader.failed ? undefined : report;
}

function toMicroseconds(ms: number): number {
  return Math.max(0, Math.round(ms * 1_000));
}

/** The challenge `[9, token]`, or the response with type 10. */
export function writePathToken(writer: MessagePackWriter, type: number, token: Uint8Array): Uint8Array {
  return writer.frame([type, token]);
}

export function readPathToken(reader: MessagePackReader): Uint8Array | undefined {
  const token = reader.bytesOf(PATH_TOKEN_BYTES);
  return reader.failed ? undefined : token;
}

/** Fills `frame` with a padded challenge, whose response proves that the size passes (RFC 9000, section 14.4). */
export function writePaddedChallenge(frame: Uint8Array, token: Uint8Array): void {
  const padding = frame.length - PADDING_AT;
  frame.set([0x93, Frame.pathChallenge, 0xc4, PATH_TOKEN_BYTES]);
  frame.set(token, 4);
  frame.set([0xc5, padding >>> 8, padding & 0xff], 4 + PATH_TOKEN_BYTES);
  frame.fill(0, PADDING_AT);
}

/** Offset of the padding: after the frame header, the token and the padding's own header. */
const PADDING_AT = 4 + PATH_TOKEN_BYTES + 3;
