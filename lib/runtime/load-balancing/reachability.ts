import {
  type GwyhEngine,
  isLive,
  type MemberEvent,
  type NodeId,
  type PathState,
  Timer,
  UNREACHABLE_MS,
} from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { GwyhLogger } from '../logging/logger.js';
import type { Scheduler } from '../messaging/scheduler.js';

/** What this node knows of a member as a target of requests, whatever their name. */
export interface MemberHealth {
  /** `lost`: it was silent for too long, or its process has ended. It is still probed while it is a member. */
  path: PathState | 'lost';
  isSuspect: boolean;
  /** Whether it announced a drain directly. Its new profile may arrive later. */
  isDraining: boolean;
  isCutLogged: boolean;
  /** Requests of this node that await its first reply. Owned by the balancer. */
  open: number;
}

/** Tracks which members answer. A member that is reported down may only be busy, so it lingers for a while. */
export class Reachability {
  private readonly members = new Map<NodeId, MemberHealth>();
  private readonly lingerTimers = new Map<NodeId, Timer>();
  /** A member is down after `detectionTimeMs` of silence at least. */
  private readonly lingerMs: number;

  /** @param onGone called when a member has left, or has lingered in vain. */
  constructor(
    settings: NodeSettings,
    private readonly logger: Pick<GwyhLogger, 'log' | 'warn'>,
    private readonly engine: GwyhEngine,
    private readonly scheduler: Scheduler,
    private readonly onGone: (id: NodeId) => void,
  ) {
    this.lingerMs = UNREACHABLE_MS - settings.heartbeat.intervalMs * settings.heartbeat.missed;
  }

  /** Members that are down, but whose requests still wait. */
  get lingering(): Iterable<NodeId> {
    return this.lingerTimers.keys();
  }

  isLingering(id: NodeId): boolean {
    return this.lingerTimers.has(id);
  }

  pathOf(id: NodeId): MemberHealth['path'] {
    return this.members.get(id)?.path ?? 'responsive';
  }

  isDraining(id: NodeId): boolean {
    return this.members.get(id)?.isDraining ?? false;
  }

  markDraining(id: NodeId): void {
    if (this.isKnown(id)) this.healthOf(id).isDraining = true;
  }

  memberChanged({ type, member: { id } }: MemberEvent): void {
    const health = this.members.get(id);
    if (health !== undefined) health.isSuspect = type !== 'up';
    if (type === 'up' || type === 'suspect') return this.endLingering(id);
    if (type === 'left' || health?.path === 'lost' || this.lingerMs <= 0) return this.onGone(id);
    if (this.isLingering(id)) return;
    const timer = new Timer(() => this.onGone(id));
    this.lingerTimers.set(id, timer);
    this.scheduler.after(timer, this.lingerMs);
  }

  pathChanged(id: NodeId, path: PathState): void {
    if (!this.isKnown(id)) return;
    const health = this.healthOf(id);
    if (health.path !== 'lost' || path === 'responsive') health.path = path;
    if (path !== 'silent' && !this.engine.unicast.isRelayed(id)) this.logCut(id, path === 'cut', false);
  }

  /** Logs once that the direct path is cut, and once that it works again. */
  logCut(id: NodeId, isCut: boolean, isRelayed: boolean): void {
    if (!this.isKnown(id) || this.healthOf(id).isCutLogged === isCut) return;
    this.healthOf(id).isCutLogged = isCut;
    const { logger } = this;
    if (!isCut) return logger.log(`Node ${id} answers this node again.`);
    logger.warn(
      `Node ${id} answers other members, but not this node. ` +
        `${isRelayed ? 'Another member relays its messages' : 'Requests avoid it'} until it does. ` +
        'Allow UDP between the two in both directions.',
    );
  }

  /** The stream to the member was discarded. */
  abandoned(id: NodeId, isUnsupported: boolean): void {
    this.endLingering(id);
    if (!this.isKnown(id)) this.members.delete(id);
    else if (!isUnsupported) this.healthOf(id).path = 'lost';
  }

  private isKnown(id: NodeId): boolean {
    return this.isLingering(id) || isLive(this.engine.member(id)?.state ?? 'down');
  }

  /** Requires a live member, or this node. */
  healthOf(id: NodeId): MemberHealth {
    let health = this.members.get(id);
    if (health === undefined) {
      const isSuspect = (this.engine.member(id)?.state ?? 'up') !== 'up';
      health = { path: 'responsive', isSuspect, isDraining: false, open: 0, isCutLogged: false };
      this.members.set(id, health);
    }
    return health;
  }

  private endLingering(id: NodeId): void {
    const timer = this.lingerTimers.get(id);
    if (timer !== undefined) this.scheduler.cancel(timer);
    this.lingerTimers.delete(id);
  }
}
