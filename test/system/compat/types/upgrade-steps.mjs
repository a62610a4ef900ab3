import { isAtLeast } from '../installations.mjs';

/**
 * The problems that code for a release may have, because release 0.2.0 introduced them and its own users depend on the
 * new form. docs/upgrading.md has a step for each.
 */
const ACCEPTED_PROBLEMS = {
  '0.1.0': [
    /^MemberInfo\.tags is new/,
    /^Gwyh(Node|ClientProxy|Server)\.metrics\(\) result\.\S+ is new/,
    /^GwyhEvents\.(tags|missed) is a new key/,
    // The constructor takes injected providers, and has `settings` in place of `options`.
    /^new GwyhModule\(\) requires more arguments/,
    /^GwyhModuleOptions\.\w+ (was removed|is no longer optional|is new)/,
    // Not a break: the condition is true for the default type argument.
    /^GwyhClientProxy\.emit\(\) parameter pattern changed from unknown to unknown extends Events \? unknown : never$/,
  ],
};

/** Releases up to 0.6.0 added private names. The comparison with 0.6.0 finds every later one. */
export function acceptedProblems(release) {
  const privateNames = isAtLeast(release, '0.6.0') ? [] : [/ is a new private name/];
  return [...(ACCEPTED_PROBLEMS[release] ?? []), ...privateNames];
}
