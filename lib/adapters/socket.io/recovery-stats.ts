/**
 * The outcomes of the attempts to recover on one server, in all its namespaces, since it was created.
 *
 * @publicApi
 */
export interface GwyhRecoveryStats {
  /** The client got its session back. */
  recovered: number;
  /** No instance had the session: it had expired, ended or been evicted, or its instance had crashed. */
  unknownSession: number;
  /** The client's last event was not found, usually because later ones had exceeded `maxRecoveryBytes`. */
  unknownOffset: number;
  /** An event that the client may have missed was lost, too large or too old. */
  missingEvents: number;
  /** `socketsJoin()`, `socketsLeave()` or `disconnectSockets()` selected the client while it was away. */
  removed: number;
  /** The client's `socket.data` could not be sent between instances. */
  invalidData: number;
}

export type Failure = Exclude<keyof GwyhRecoveryStats, 'recovered'>;

export const NO_ATTEMPTS: Readonly<GwyhRecoveryStats> = {
  recovered: 0,
  unknownSession: 0,
  unknownOffset: 0,
  missingEvents: 0,
  removed: 0,
  invalidData: 0,
};

export const EXPLANATIONS: Record<Failure, string> = {
  unknownSession: 'No instance has its session. If it was disconnected for too long, raise "maxDisconnectionDuration".',
  unknownOffset: 'The last event that it received is not known here. If this is frequent, raise "maxRecoveryBytes".',
  missingEvents: 'An event was lost, or exceeded "maxMessageBytes", "maxRecoveryBytes" or "maxDisconnectionDuration".',
  removed: 'socketsJoin(), socketsLeave() or disconnectSockets() applied to it while it was disconnected.',
  invalidData: 'Its socket.data cannot be sent between instances. Keep only plain data there.',
};
