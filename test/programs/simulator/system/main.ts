/** Runs a system of services on whole nodes: see `--help`. */
import { pathToFileURL } from 'node:url';
import { runProgram } from '../../../support/processes/program.js';
import { buildOf } from '../compare/builds.js';
import { releasePagesIfLarge } from '../held-bytes.js';
import { loadLibrary } from '../nodes/library.js';
import { print } from '../program.js';
import { HELP, parseSystemCommandLine } from './command-line.js';
import { System } from './system.js';

const onPhase = (phase: string): void => {
  const cpuSeconds = (process.cpuUsage().user / 1e6).toFixed(0);
  process.stderr.write(`${process.uptime().toFixed(0)} s, ${cpuSeconds} s of CPU: ${phase}\n`);
  releasePagesIfLarge();
};

await runProgram(async () => {
  const {
    options,
    commit,
    replacement,
    scale,
    wave,
    json = false,
    help,
  } = parseSystemCommandLine(process.argv.slice(2));
  if (help) {
    process.stdout.write(HELP);
    return 0;
  }
  const library = await loadLibrary(pathToFileURL(`${buildOf(commit)}/lib/`));
  const system = new System(library, options);
  if (replacement) {
    const result = await system.runReplacement();
    print(result, json);
    return result.failures.length === 0 ? 0 : 1;
  }
  const result = scale ? await system.runScale(onPhase, wave) : await system.run(onPhase);
  print(result, json);
  return result.failures.length === 0 ? 0 : 1;
});
