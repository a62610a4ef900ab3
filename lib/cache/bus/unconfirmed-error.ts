import { GwyhError, type MemberInfo } from '../../runtime/index.js';

/**
 * Some members did not confirm an invalidation. This instance and all other members have applied it.
 *
 * @publicApi
 */
export class GwyhUnconfirmedError extends GwyhError {
  override readonly name = 'GwyhUnconfirmedError';

  constructor(
    /** The members that did not confirm, each with the cause. */
    readonly unconfirmed: readonly { readonly member: MemberInfo; readonly error: Error }[],
  ) {
    const members = unconfirmed
      .map(({ member, error }) => `node ${member.id} (${nameOf(member)}${error.name})`)
      .join(', ');
    super(`The invalidation was not confirmed by ${members}. Reads there may be stale until it arrives.`);
  }
}

function nameOf({ service, host }: MemberInfo): string {
  return service === undefined ? '' : `${JSON.stringify(service)} on ${JSON.stringify(host)}, `;
}
