/** How long an invalidation may take to reach all pods on a busy machine. */
const INVALIDATION_MS = 1_000;

/** Lists what went wrong, given the users' calls, the database's tables and the pods that have exited. */
export function findHarm(calls, { jobs, deadLetters }, exits) {
  const answered = (...routes) => calls.filter(({ ok, route }) => ok && routes.includes(route));
  const reads = answered('read', 'ask');
  const writes = answered('raise');
  const orders = answered('order');
  return {
    failedRequests: calls.filter(({ ok }) => !ok).map(describe),
    oldReads: reads.filter(read => writes.some(write => overlooks(read, write))).map(describe),
    lostJobs: orders.filter(({ id }) => !jobs.includes(id)).map(describe),
    repeatedJobs: jobs.filter((id, index) => jobs.indexOf(id) !== index),
    deadLetters,
    uncleanExits: exits.filter(({ container }) => container.exitStatus !== 0).map(({ name }) => name),
  };
}

/** Prices only rise, so a lower one is older. */
function overlooks(read, write) {
  const isDue = read.startedAt > write.endedAt + INVALIDATION_MS;
  return read.id === write.id && isDue && Number(read.body) < Number(write.body);
}

function describe({ route, id, startedAt, body }) {
  return `${route}/${id} at ${new Date(startedAt).toISOString()}: ${body}`;
}
