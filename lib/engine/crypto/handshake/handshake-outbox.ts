import type { HandshakeEvent, HandshakeTransmit } from './handshake-events.js';

/**
 * Max queued datagrams, and max queued events. One call to `Handshakes` adds at most one of each per pending handshake,
 * so a caller that drains after every call loses none.
 */
export const MAX_OUTBOX = 1_024;

export class HandshakeOutbox {
  readonly transmits: HandshakeTransmit[] = [];
  readonly events: HandshakeEvent[] = [];

  transmit(transmit: HandshakeTransmit): void {
    if (this.transmits.length < MAX_OUTBOX) this.transmits.push(transmit);
  }

  emit(event: HandshakeEvent): void {
    if (this.events.length < MAX_OUTBOX) this.events.push(event);
  }
}
