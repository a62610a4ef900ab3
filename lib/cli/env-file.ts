import { readFileSync } from 'node:fs';
import { parse } from 'dotenv';
import { CommandError, Exit } from './exit.js';
import { messageOf, printError } from './output.js';

/** Copies the files' `GWYH_*` variables. As in Node.js, the environment wins, and a later file over an earlier one. */
export function loadEnvFiles(paths: readonly string[], environment: NodeJS.ProcessEnv): void {
  const variables = new Map(paths.flatMap(readVariables));
  for (const [name, value] of variables) environment[name] ??= value;
}

function readVariables(path: string): [name: string, value: string][] {
  // The parser of Nest's ConfigModule. That of Node.js reads quotes and `NAME: value` differently.
  const variables = Object.entries(parse(readText(path))).filter(([name]) => /^GWYH_\w+$/.test(name));
  if (variables.length === 0)
    printError(`warning: ${JSON.stringify(path)} sets no GWYH_* variable. Is it the right file, and in UTF-8?`);
  return variables;
}

function readText(path: string): string {
  try {
    // Unlike Buffer, TextDecoder removes a byte order mark.
    return new TextDecoder().decode(readFileSync(path));
  } catch (error) {
    throw new CommandError(`Cannot read the --env-file ${JSON.stringify(path)}: ${messageOf(error)}`, Exit.usage);
  }
}
