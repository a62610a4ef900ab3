import type { ShutdownState } from '../base/shutdown-state.js';
import { reloadKeyFile } from './key-sources.js';
import { rawBytes } from './cluster-keys.js';
import type { NodeSettings } from './node-settings.js';
import { KEYS_FILE_VARIABLE } from './option-table.js';
import { Secret } from './secret.js';
import type { Clock } from '../../shared/index.js';

const POLL_MS = 1_000;

/** Polls the key file until the node closes, because `fs.watch()` misses symlink swaps and network file systems. */
export class KeyFileWatcher {
  /** Whether the file's current content was refused. */
  isInvalid = false;
  private applied: Secret<readonly string[]>;
  /** The result of the last read, and whether it has been acted on. */
  private last: { outcome: Secret<string>; isHandled: boolean } | undefined;

  constructor(
    private readonly path: string,
    private readonly settings: Pick<NodeSettings, 'keys' | 'logger'>,
    private readonly clock: Clock,
    private readonly shutdown: ShutdownState,
    private readonly rotateKeys: (keys: readonly string[]) => Promise<void>,
  ) {
    this.applied = settings.keys!;
    this.schedule();
  }

  private schedule(): void {
    this.clock.schedule(this.clock.now() + POLL_MS, () => void this.poll().finally(() => this.schedule()));
  }

  private async poll(): Promise<void> {
    const result = await reloadKeyFile(this.path).catch((error: Error) => error.message);
    if (result === undefined || this.shutdown.hasReached('closing')) return;
    const outcome = JSON.stringify(result);
    // Two reads must agree, because a half-written file can be valid.
    if (outcome !== this.last?.outcome.reveal()) {
      this.last = { outcome: new Secret(outcome), isHandled: false };
    } else if (!this.last.isHandled) {
      this.last.isHandled = true;
      if (typeof result === 'string') this.refuse(result);
      else await this.apply(result).catch((error: Error) => this.refuse(error.message));
    }
  }

  private async apply(keys: readonly string[]): Promise<void> {
    this.isInvalid = false;
    const previous = this.applied.reveal();
    if (JSON.stringify(keys) === JSON.stringify(previous)) return;
    if (!keys.some(key => previous.includes(key))) {
      // Any line of text is a valid passphrase, including the error message of a failed secret template.
      if (keys.some(key => rawBytes(key) === undefined)) {
        return this.refuse('A passphrase cannot replace all keys at once. Keep a current key, or use a "hex:" key.');
      }
      this.settings.logger.warn(
        'GWYH_CONFIG_KEYS_REPLACED',
        `${KEYS_FILE_VARIABLE} was reloaded, and contains none of its previous keys. Nodes without the new keys ` +
          'will be unreachable.',
      );
    }
    await this.rotateKeys(keys);
    this.applied = new Secret(keys);
  }

  private refuse(reason: string): void {
    if (this.shutdown.hasReached('closing')) return;
    this.isInvalid = true;
    this.settings.logger.warn(
      'GWYH_CONFIG_KEY_FILE_UNREADABLE',
      `Cannot reload ${KEYS_FILE_VARIABLE}, so the current keys stay in use. ${reason}`,
    );
  }
}
