import { handlersOf, handles } from '../overview/index.js';
import { nearestName } from '../runtime/internal.js';
import { type GwyhNode, isVisitor, OTHER_PATTERNS, type PatternInfo } from '../runtime/index.js';
import { toJson } from './output.js';
import { askMember, mapConcurrently, type MemberReport } from './survey.js';

/** A member that takes longer counts as unknown, so that it does not hold up the command. */
const TIMEOUT_MS = 2_000;

export interface MissingHandler {
  /** False if some member cannot say what it handles. */
  readonly isCertain: boolean;
  /** What the user may have meant. */
  readonly hint: string | undefined;
}

/** Resolves with undefined as soon as a member in the zones is found that handles the pattern. */
export async function searchHandler(
  node: GwyhNode,
  { kind, pattern }: PatternInfo,
  zones: readonly string[] | undefined,
): Promise<MissingHandler | undefined> {
  const isMatch = (handler: PatternInfo): boolean => handler.kind === kind && handles(handler, pattern);
  const isInScope = ({ member }: MemberReport): boolean => zones?.includes(member.zone) ?? true;
  const reports = await new Promise<(MemberReport | undefined)[] | undefined>((resolve, reject) => {
    let isFound = false;
    mapConcurrently(node.members(), async member => {
      if (isFound) return undefined;
      const report = await askMember(node, member, TIMEOUT_MS);
      isFound ||= isInScope(report) && handlersOf(report).some(isMatch);
      if (isFound) resolve(undefined);
      return report;
    }).then(resolve, reject);
  });
  if (reports === undefined) return undefined;
  const all = reports as MemberReport[];
  const handlers = all.flatMap(handlersOf);
  const isCertain = !all.filter(isInScope).some(mayHideHandlers);
  if (handlers.some(isMatch)) return { isCertain, hint: 'Only members in other zones do.' };
  if (handlers.some(handler => handles(handler, pattern))) {
    return { isCertain, hint: kind === 'event' ? 'It is a request: use "send".' : 'It is an event: use "emit".' };
  }
  const known = new Set(handlers.filter(each => each.kind === kind).map(each => each.pattern));
  const nearest = nearestName(pattern, [...known]);
  return { isCertain, hint: nearest && `Did you mean ${toJson(nearest)}?` };
}

function mayHideHandlers({ member, status }: MemberReport): boolean {
  if (status?.statistics === undefined) return !isVisitor(member);
  const { takesAnyEvent, patterns } = status.statistics;
  return takesAnyEvent || patterns.some(row => row.direction === 'handled' && row.pattern === OTHER_PATTERNS);
}
