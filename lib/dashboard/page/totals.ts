import type { MemberView, Snapshot } from '../snapshot.js';
import { byId, fillFrom, setText, syncChildren } from './elements.js';
import { formatBytes, formatNumber, markOf } from './format.js';

type Total = [id: string, label: string, value: { text: string; isRaised?: boolean }, onlyIn?: string];

const isLive = ({ state }: MemberView): boolean => state === 'up' || state === 'suspect';

/** Draws the figures of the whole cluster in the header. */
export function drawTotals({ members: all, services, deliveries }: Snapshot, view: string): void {
  const members = all.filter(({ isVisitor }) => !isVisitor);
  const sumOf = (valueOf: (member: MemberView) => number | boolean | undefined, format = formatNumber) => {
    const total = members.reduce((sum, member) => sum + Number(valueOf(member) ?? 0), 0);
    // Rates take two polls, and some members cannot report.
    const isPartial = members.some(member => isLive(member) && valueOf(member) === undefined);
    const isUnknown = isPartial && members.every(member => valueOf(member) === undefined);
    return { text: isUnknown ? '–' : `${isPartial ? '≥ ' : ''}${format(total)}`, isRaised: total > 0 };
  };
  const sent = services.flatMap(({ patterns }) => patterns).filter(({ direction }) => direction === 'sent');
  const rateOf = (kind: string) => {
    const total = sent.reduce((sum, row) => sum + (row.kind === kind ? (row.figures?.perSecond ?? 0) : 0), 0);
    return { text: formatNumber(services.some(service => service.sent) ? total : undefined) };
  };
  const givenUp = deliveries.flatMap(each => Object.values(each.givenUp)).reduce((sum, count) => sum + count, 0);
  // These two counts never fall, so they stand out only while they grow.
  const isLosing = services.some(({ problems }) => problems.some(({ text }) => text.startsWith('loses ')));
  const isMissing = members.some(({ isMissingEvents }) => isMissingEvents);
  const totals: Total[] = [
    ['up', 'Up', sumOf(member => markOf(member) === 'up')],
    // A member that does not answer can stay `up` for long, if nobody is left to report its failure.
    ['suspect', 'Suspect', sumOf(member => ['suspect', 'unknown'].includes(markOf(member)))],
    ['down', 'Down', sumOf(member => member.state === 'down')],
    ['requests', 'Requests/s', rateOf('request'), 'services'],
    ['events', 'Events/s', rateOf('event'), 'services'],
    ['sent', 'Emitted/s', sumOf(member => member.sentPerSecond), 'network'],
    ['received', 'Received/s', sumOf(member => member.receivedPerSecond), 'network'],
    ['within-zones', 'Within zones/s', sumOf(member => member.sameZoneBytes, formatBytes), 'network'],
    ['across-zones', 'Across zones/s', sumOf(member => member.crossZoneBytes, formatBytes), 'network'],
    ['given-up', 'Given up', { text: formatNumber(givenUp), isRaised: givenUp > 0 && isLosing }, 'services'],
    ['missed', 'Missed', { ...sumOf(member => member.missed), isRaised: isMissing }],
  ];
  syncChildren(byId('totals'), 'div', Object.keys(totals)).forEach((item, i) => {
    const [id, label, { text, isRaised = false }, onlyIn = view] = totals[i];
    fillFrom('total', item);
    const [term, value] = item.children;
    setText(term, label);
    setText(value, text);
    value.id = id;
    value.classList.toggle('raised', isRaised);
    item.hidden = onlyIn !== view;
  });
}
