import { writeUint32 } from '../../base/byte-order.js';
import sodium from '../../base/sodium.cjs';
import { sessionIdentifier, trafficBlock } from '../key-schedule.js';
import { Session, type SessionSecrets } from '../session.js';

/** What both sides know once the GoTeam is made or opened. */
interface SessionAgreement extends Omit<SessionSecrets, 'index' | 'remoteIndex' | 'id' | 'sendBlock' | 'receiveBlock'> {
  readonly secret: Uint8Array;
  readonly responderRandom: Uint8Array;
  readonly initiatorIndex: number;
  readonly responderIndex: number;
}

/** Makes the session of one side: what the initiator sends with, the responder receives with. */
export function createSession({ secret, responderRandom, ...agreement }: SessionAgreement): Session {
  const responderIndex = uint32Bytes(agreement.responderIndex);
  const initiatorIndex = uint32Bytes(agreement.initiatorIndex);
  const toResponder = trafficBlock(secret, 'i2r', responderRandom, responderIndex, initiatorIndex);
  const toInitiator = trafficBlock(secret, 'r2i', responderRandom, responderIndex, initiatorIndex);
  const initiates = agreement.role === 'initiator';
  const session = new Session({
    ...agreement,
    index: initiates ? agreement.initiatorIndex : agreement.responderIndex,
    remoteIndex: initiates ? agreement.responderIndex : agreement.initiatorIndex,
    id: sessionIdentifier(secret, responderRandom).toHex(),
    sendBlock: initiates ? toResponder : toInitiator,
    receiveBlock: initiates ? toInitiator : toResponder,
  });
  sodium.sodium_memzero(toResponder);
  sodium.sodium_memzero(toInitiator);
  return session;
}

export function uint32Bytes(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  writeUint32(bytes, 0, value);
  return bytes;
}
