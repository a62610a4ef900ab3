import type { MemberInfo } from './member-info.js';

/**
 * The zone of tools that join a cluster, such as the command line. A tool that needs another zone has a tag of this name.
 *
 * @publicApi
 */
export const GWYH_VISITOR = 'gwyh-visitor';

/**
 * Whether a member is a tool and not an instance of the application.
 *
 * @publicApi
 */
export function isVisitor({ zone, tags }: Pick<MemberInfo, 'zone' | 'tags'>): boolean {
  return zone === GWYH_VISITOR || GWYH_VISITOR in tags;
}
