import { GWYH_VISITOR } from '../config/visitor-zone.js';
import type { MemberInfo } from './member-info.js';

export { GWYH_VISITOR };

/**
 * Whether a member is a tool and not an instance of the application.
 *
 * @publicApi
 */
export function isVisitor({ zone, tags }: Pick<MemberInfo, 'zone' | 'tags'>): boolean {
  return zone === GWYH_VISITOR || GWYH_VISITOR in tags;
}
