// Writes docs/reference/warnings.md from lib/warnings: npm run docs
import { writeFileSync } from 'node:fs';
import { rolldown } from 'rolldown';
import { renderWarnings, WARNINGS_PAGE } from './warnings-page.mjs';

// Bundled, so that the page needs no build and never comes from an outdated one.
const bundle = await rolldown({ input: 'lib/warnings/catalogue.ts' });
const { output } = await bundle.generate({ format: 'esm' });
const { SECTIONS } = await import(`data:text/javascript,${encodeURIComponent(output[0].code)}`);
writeFileSync(WARNINGS_PAGE, renderWarnings(SECTIONS));
