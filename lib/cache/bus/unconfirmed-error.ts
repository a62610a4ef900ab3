import { GwyhError, type MemberInfo } from '../../runtime/index.js';

/**
 * Some members did not confirm an invalidation. This instance and all other members have applied it.
 * Also thrown by a node that has seeds, is none of them, and has never joined.
 *
 * @publicApi
 */
export class GwyhUnconfirmedError extends GwyhError {
  override readonly name = 'GwyhUnconfirmedError';

  constructor(
    /** The members that did not confirm, each with the cause. Empty if this node has never joined. */
    readonly unconfirmed: readonly { readonly member: MemberInfo; readonly error: Error }[],
    message: string = describe(unconfirmed),
  ) {
    super(message);
  }
}

function describe(unconfirmed: GwyhUnconfirmedError['unconfirmed']): string {
  const members = unconfirmed
    .map(({ member, error }) => `node ${member.id} (${nameOf(member)}${error.name})`)
    .join(', ');
  return `The invalidation was not confirmed by ${members}. Reads there may be stale until it arrives.`;
}

function nameOf({ service, host }: MemberInfo): string {
  return service === undefined ? '' : `${JSON.stringify(service)} on ${JSON.stringify(host)}, `;
}
