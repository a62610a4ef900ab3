const INTRODUCTION = `<!-- Generated from lib/warnings by "npm run docs". Do not edit. -->

# Warnings

Every warning and logged error ends with a code:

\`\`\`text
The environment variable "GWYH_REGION" is unknown, and has no effect. Did you mean GWYH_ZONE? [GWYH_CONFIG_UNKNOWN_VARIABLE]
\`\`\`

Search this page for the code to find the cause and the remedy. Base your alerts on codes, because the text of a message can change
between releases. [Errors](errors.md) lists what a call can throw.

## Muting a warning

If a warning does not apply to your application, list its code in the [\`mutedWarnings\`](options.md) option, or in the environment.
Separate several codes with commas.

\`\`\`sh
GWYH_MUTED_WARNINGS=GWYH_CLUSTER_SINGLE_REPLICA,GWYH_CACHE_LOST_UPDATE
\`\`\`

The list applies to the node and to its caches, servers, clients and adapters, including those that have their own \`logger\`. Muting
does not affect metrics or events. If a mistake fails the start with a code, muting that code accepts the mistake.
`;

export const WARNINGS_PAGE = 'docs/reference/warnings.md';

/** @param sections the entries of lib/warnings/catalogue.ts, by heading. */
export function renderWarnings(sections) {
  const texts = Object.entries(sections).flatMap(([title, entries]) => [
    `## ${title}\n`,
    ...Object.entries(entries).map(renderEntry),
  ]);
  return [INTRODUCTION, ...texts].join('\n');
}

function renderEntry([code, { cause, remedy, see }]) {
  const link = see === undefined ? '' : ` [Learn more](${see}).`;
  return `### ${code}\n\n${cause}\n\n**Remedy:** ${remedy}${link}\n`;
}
