/** Runs scenarios on one compiled `lib` folder, in a process of its own. */
import { pathToFileURL } from 'node:url';
import { loadLibrary } from '../../nodes/library.js';
import { SCENARIOS } from './index.js';
import { measure } from './measure.js';

const library = await loadLibrary(pathToFileURL(`${process.argv[2]}/`));

process.on('message', async ({ name, seed }: { name: string; seed: number }) => {
  const scenario = SCENARIOS.find(each => each.name === name)!;
  process.send!(await measure(library, scenario, seed));
});
