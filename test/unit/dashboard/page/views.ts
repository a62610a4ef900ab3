// The parts of a snapshot, idle and healthy unless a test says otherwise.

export const warn = text => ({ level: 'warn', text });
export const fail = text => ({ level: 'fail', text });
export const figures = (own = {}) => ({ perSecond: 0, errorRatio: 0, open: 0, backlog: 0, ...own });

export function member(name, own = {}) {
  const place = { service: 'shop', address: '10.0.0.1:6969', zone: 'eu', tags: {}, facts: [] };
  const state = { state: 'up', isVisitor: false, links: [], actions: [] };
  return { id: name, name, ...place, ...state, ...own };
}

export function service(name, own = {}) {
  return { name, replicas: [], healthy: 0, patterns: [], problems: [], side: 'handled', history: [], ...own };
}

export function flow(from, to, own = {}) {
  return { from, to, kind: 'request', patterns: ['pay'], figures: figures(), isFailing: false, ...own };
}

export function delivery(own = {}) {
  const counts = { waiting: 0, oldestMs: 0, retrying: 0, givenUp: {}, unhandled: 0 };
  return { from: 'shop', pattern: 'paid', handledBy: [], ...counts, ...own };
}

export function cache(name, own = {}) {
  const lists = { replicas: [], flushes: {}, problems: [], lostMembers: [], history: [] };
  return { key: name, service: name, type: 'GwyhCache', ...lists, ...own };
}
