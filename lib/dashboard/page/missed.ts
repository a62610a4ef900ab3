import type { MemberView } from '../snapshot.js';
import { formatTime, plural } from './format.js';

const CAUSES: Record<string, string> = {
  lost: 'they did not arrive',
  delayed: 'they were overdue, and may have arrived since',
  overload: 'it was overloaded',
  too_large: 'they exceeded its maxMessageBytes',
  undecodable: 'it could not decode them',
};

/** Explains the member's count of "Missed". Empty if that is zero. */
export function describeMissed({ name, missed, lastMissed }: MemberView): string {
  if (!missed) return '';
  const summary = `${name} was told ${missed === 1 ? 'once' : `${missed} times`} that it had missed events`;
  if (lastMissed === undefined) return `${summary}. Its log says when and why.`;
  return `${summary}, last at ${formatTime(lastMissed.at)}: ${CAUSES[lastMissed.reason] ?? lastMissed.reason}.`;
}

/** Names the member that missed events last. Empty once none has for some seconds. */
export function describeAllMissed(members: readonly MemberView[]): string {
  const [latest, ...others] = members
    .filter(({ isVisitor, isMissingEvents }) => !isVisitor && isMissingEvents)
    .sort((a, b) => (b.lastMissed?.at ?? 0) - (a.lastMissed?.at ?? 0));
  if (latest === undefined) return '';
  const more = others.length > 0 ? ` ${plural(others.length, 'other member')} missed events too.` : '';
  return `Missed: ${describeMissed(latest)}${more}`;
}
