// The members are optional, because the other programs are compiled together with this one.
import { GwyhModule } from 'nestjs-gwyh';
import type { GwyhCache } from 'nestjs-gwyh/cache';
import type { GwyhNode } from 'nestjs-gwyh/node';

declare module 'nestjs-gwyh' {
  interface GwyhModuleOptions {
    team?: string;
  }
  interface GwyhNode {
    label?: string;
  }
}

declare module 'nestjs-gwyh/node' {
  interface MemberInfo {
    rack?: number;
  }
}

declare module 'nestjs-gwyh/cache' {
  interface WrapOptions {
    owner?: string;
  }
}

export const imported = GwyhModule.forRoot({ cluster: 'shop', team: 'checkout' });
export const labelOf = (node: GwyhNode): string | undefined => node.label;
export const rackOf = (node: GwyhNode): number | undefined => node.members()[0].rack;
export const read = (cache: GwyhCache) => cache.wrap('key', async () => 1, { ttlMs: 1_000, owner: 'checkout' });
