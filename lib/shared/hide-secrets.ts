const HIDDEN = '<redacted>';

const RAW_KEY = /(?:hex|base64):\s*[\w+/=-]{16,}|\b[0-9a-f]{64}\b|[\w+/-]{43}=/gi;

/** `://user:` and the rest of the URL, unless the colon begins a port. */
const URL_WITH_USER = /(:\/\/[^\s:/?["]*:)(?!\d{1,5}[/?,;])([^\s"]+)/g;
/** `://token@`. Neither `git`, nor an email address that a password follows. */
const URL_WITH_TOKEN = /:\/\/(?!git@)[^\s:/?#@"]+(?=@(?![\w.-]+:<redacted>))/g;
/** A long user before a dummy password, or one so long that its `@` was cut off. */
const URL_WITH_LONG_USER = /:\/\/(?:[\w%-]{20,}(?=:<redacted>@)|[\w%.-]{100,}$)/g;
const PASSWORD_PARAMETER = /([?&;](?:password|pwd)=)[^\s&;"]+/gi;

/** A token can be so long that its `@` was cut off. */
const MIN_CUT_PASSWORD_LENGTH = 100;

/** Hides what looks like a cluster key, or like the password or token in a URL. */
export function hideSecrets(text: string): string {
  return text
    .replace(URL_WITH_USER, (_match, user: string, rest: string) => user + hideLeadingPassword(rest))
    .replace(URL_WITH_TOKEN, `://${HIDDEN}`)
    .replace(URL_WITH_LONG_USER, `://${HIDDEN}`)
    .replace(PASSWORD_PARAMETER, `$1${HIDDEN}`)
    .replace(RAW_KEY, HIDDEN);
}

/** Does not parse the URL: errors often quote one because its password has an unescaped `@`, `/` or `#`. */
function hideLeadingPassword(text: string): string {
  const end = text.lastIndexOf('@');
  if (end !== -1) return HIDDEN + text.slice(end);
  return text.length < MIN_CUT_PASSWORD_LENGTH ? text : HIDDEN;
}
