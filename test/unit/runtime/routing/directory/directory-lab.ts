import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import {
  Catalog,
  decodeReferences,
  encodeProfiles,
  encodeReferences,
  profileRecord,
} from '../../../../../lib/runtime/routing/directory/profile.js';
import { idOf, numberOf, RoutingLab } from '../lab.js';

export const LONG_NAMES = Array.from({ length: 20 }, (_, i) => `a long name ${i}`);
export const catalogOf = (...more) => new Catalog([...LONG_NAMES.map(name => `\0${name}`), ...more], []);

const lineOf = line =>
  line.startsWith('[')
    ? numberOf(JSON.parse(line)[0])
    : (JSON.parse(line).base?.map((each, i) => (i ? each : numberOf(each))) ?? 'whole');

/** A node without a profile, whose members have just come up and have sent none. They go by their numbers. */
export function setUp(size = 4) {
  const lab = new RoutingLab({ isReady: false, service: 'own' });
  for (let i = 0; i < size; i++) lab.add({ names: undefined });
  const member = number => lab.members[number - 1];
  const receive = (from, kind, [body]) => lab.report({ type: 'unicast', from: idOf(from), kind, id: 0, body });
  const refer = (kind, from, pairs) =>
    receive(from, kind, encodeReferences(pairs.map(([author, version]) => ({ author: idOf(author), version }))));

  function learn(author, version = 1, fields = {}) {
    const { from = author, tags = {}, catalog = catalogOf(`\0${author}.${version}`), service = `s${author}` } = fields;
    const record = profileRecord(idOf(author), version, { tags, catalog }, { service, host: 'h' });
    receive(
      from,
      Kind.profiles,
      encodeProfiles([record], () => fields.line ?? catalog.json),
    );
  }

  return {
    lab,
    member,
    learn,
    directory: lab.messaging.directory,
    have: (from, ...pairs) => refer(Kind.have, from, pairs),
    want: (from, ...pairs) => refer(Kind.want, from, pairs),
    /** Lets time pass. Returns receiver, author and version of each reference since the last call. */
    references: (kind, ms = 0) =>
      lab
        .take([kind], ms)
        .flatMap(({ to, body }) =>
          decodeReferences(body).map(({ author, version }) => [to, numberOf(author), version]),
        ),
    /** Lets time pass. Returns each catalog since the last call as `whole` or its base, followed by its authors. */
    profiles: (ms = 0) => lab.take(['profiles'], ms).flatMap(({ body }) => String(body).trim().split('\n').map(lineOf)),
  };
}
