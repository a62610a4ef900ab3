import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { render } from '../render.js';
import { RESULTS, SavedRuns } from '../saved-runs.js';
import { spreadText } from '../text.js';

const ROOT = join(import.meta.dirname, '../../../..');
const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');
const README = '<!-- benchmarks:start -->\n<!-- benchmarks:end -->\n';

function renderRuns(linesByName: Record<string, string[]>, pagePath = 'docs/performance/benchmarks.md') {
  const directory = mkdtempSync(join(tmpdir(), 'gwyh-report-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, lines] of Object.entries(linesByName))
    writeFileSync(join(directory, `${name}.jsonl`), lines.join('\n'));
  const files = render(new SavedRuns(directory), README);
  return { page: files[pagePath]!, readme: files['README.md']! };
}

const outcomeOf = failed => ({ total: 100, failed, p99Ms: 1, ranTwice: 0 });

function faultsLine(...failures: number[]): string {
  const runs = failures.map(failed => ({ nats: outcomeOf(failed), gwyh: outcomeOf(1), idempotent: outcomeOf(0) }));
  return JSON.stringify({ environment: {}, rows: [{ name: 'kill', title: 'Kill', runs }] });
}

function shopLine(version: string, ...cpuUs: number[]): string {
  const runs = cpuUs.map(us => ({
    gwyh: { cpuUs: us, p50Ms: 3, loadsPerThousand: 60 },
    distribute: { cpuUs: 3 * us, p50Ms: 4, loadsPerThousand: 20 },
    lru: { cpuUs: 200, p50Ms: 2 },
  }));
  return JSON.stringify({ environment: { node: `Node.js ${version}` }, versions: {}, runs });
}

/** One run of the faults, made in this environment. */
function runIn({ library = 'nestjs-gwyh 1.0.0', commit = 'abc1234', isQuick = false } = {}): string {
  return JSON.stringify({ ...JSON.parse(faultsLine(1)), environment: { library, commit }, isQuick });
}

describe('the performance pages', () => {
  it('match the saved runs', () => {
    for (const [path, text] of Object.entries(render(new SavedRuns(join(ROOT, RESULTS)), read('README.md')))) {
      expect(read(path), `Run "npm run report" to renew ${path}`).toBe(text);
      expect(text).not.toMatch(/\b(NaN|Infinity)\b|\[object/);
    }
  });

  it('leave out a benchmark without runs', () => {
    expect(renderRuns({}).page).not.toContain('## ');
  });

  it("give a fleet's cost with ratios from within each run", () => {
    const runs = [
      [4, 1],
      [6, 3],
      [20, 4],
    ].map(([own, redis]) => ({
      gwyh: { cpuMs: own, coreShare: 2, p50Ms: 5 },
      redis: { cpuMs: redis, p50Ms: 3 },
    }));
    const rows = [12, 50].map(eventsPerSecond => ({ replicas: 24, eventsPerSecond, runs }));
    const { page } = renderRuns({ fleet: [JSON.stringify({ environment: {}, rows })] });
    expect(page).toContain('| 24 | 50 | gwyh | 4 (2 to 5) |');
    expect(page).toContain('3 runs of `npm run bench -- fleet`');
  });

  it('give the full speed beside NATS, with ratios from within each run', () => {
    const lines = [
      [90, 30, 0],
      [80, 40, 2],
      [100, 20, 1],
    ].map(([own, nats, lost]) => {
      const transports = {
        gwyh: { receivedPerSecond: own, latencyMs: {}, lost: 0 },
        nats: { receivedPerSecond: nats, latencyMs: {}, lost },
      };
      return JSON.stringify({ environment: {}, transports });
    });
    const { page } = renderRuns({ bare: lines });
    expect(page).toContain('| nats.js | 30 (20 to 40) | 3 |\n| Ratio | 3 (2 to 5) |');
    expect(page).toContain('3 runs of `npm run bench -- bare --only gwyh,nats`');
  });

  it('join and count the runs of a benchmark that was saved in parts', () => {
    const { page } = renderRuns({ faults: [faultsLine(3, 9), faultsLine(4)] });
    expect(page).toContain('| Kill | 100 | 4 (3 to 9) | 1 | 0 |');
    expect(page).toContain('3 runs of `npm run bench -- faults`');
  });

  it("compare the latency that the throttler's storages add to Nest's own", () => {
    const runs = [3, 5, 9].map(ms => ({
      memory: { medianMs: 1, cpuMs: 1 },
      redis: { medianMs: 3, cpuMs: 2 },
      gwyh: { medianMs: ms, cpuMs: 3 },
    }));
    const result = { environment: {}, steady: runs, busy: runs, frozenMs: [110, 120, 130] };
    const { page } = renderRuns({ throttler: [JSON.stringify(result)] });
    expect(page).toMatch(/\| busy \| gwyh \/ Redis \| 2\S* \(1\S* to 4\S*\) \| 1\.50? \|/);
    expect(page).toContain('3 runs of `npm run bench -- throttler`');
  });

  it('show the shop for each version of Node.js, and lead the README with the newest', () => {
    const { page, readme } = renderRuns({
      shop: [shopLine('v22.1.0', 900), shopLine('v24.1.0', 100, 400), shopLine('v24.2.0', 300)],
      invalidation: [read(`${RESULTS}/invalidation.jsonl`)],
    });
    expect(page.match(/^\| (Node.js \d+, [^|]+|gwyh \/ lru-cache with pub\/sub \|[^|]+)\|/gm)).toEqual([
      '| Node.js 24, 3 runs |',
      '| gwyh / lru-cache with pub/sub | 1.5 (0.5 to 2) |',
      '| Node.js 22, one run |',
      '| gwyh / lru-cache with pub/sub | 4.5 |',
    ]);
    expect(readme).toContain('writes, on Node.js 24:');
    expect(readme).toContain('| gwyh | 3.0 | 0.30 | 60 |');
  });

  it("give the README's shop a row for each measured contender, with two significant digits", () => {
    const runs = [{ distribute: { p50Ms: 0.669, p99Ms: 3.53, cpuUs: 724, loadsPerThousand: 123 } }];
    const shop = [JSON.stringify({ environment: { node: 'Node.js v24.1.0' }, versions: {}, runs })];
    expect(renderRuns({ shop }).readme).toContain(
      '--- |\n| gwyh with distribute | 0.67 | 3.5 | 0.72 | 120 |\n<!-- benchmarks:end -->',
    );
  });

  it('show and plot an overload once it is measured, with the runs that did not recover', () => {
    const runs = [2, undefined, 1].map(recoverySeconds => ({
      gwyh: { answersPerSecond: 75, recoverySeconds },
      nats: { answersPerSecond: 0 },
    }));
    const overload = [JSON.stringify({ environment: {}, rows: [{ name: '5x', load: 5, runs }] })];
    const { page } = renderRuns({ overload });
    expect(page).toContain('| 5 | 750 | 75 | 0 | 2 (1 to over 15) | over 15 |');
    expect(page).toContain('](overload.svg)');

    const plotPath = 'docs/performance/overload.svg';
    const plot = renderRuns({ overload }, plotPath).page;
    expect(plot).toContain('<g class="gwyh"><polyline points="396,164"/>');
    expect(plot).toContain('<g class="nats"><polyline points="396,256"/>');
    expect(renderRuns({}, plotPath).page).toBeUndefined();
  });

  it('name every commit, and warn of quick runs', () => {
    const { page } = renderRuns({ faults: [runIn(), runIn({ commit: 'def5678', isQuick: true })] });
    expect(page).toMatch(/1\.0\.0 \(commits abc1234 and def5678\) .* too noisy to cite/);
  });

  it('reject a table that mixes releases', () => {
    const faults = [runIn(), runIn({ library: 'nestjs-gwyh 1.1.0' })];
    expect(() => renderRuns({ faults })).toThrow('replica" would mix nestjs-gwyh 1.0.0 and nestjs-gwyh 1.1.0');
  });

  it('reject a file with other output than runs', () => {
    expect(() => renderRuns({ faults: [runIn(), '> nestjs-gwyh bench'] })).toThrow(
      /Line 2 of .*faults.jsonl is not JSON/,
    );
  });
});

it.each([
  [[0.4412, 0.5, 0.39], '0.441 (0.39 to 0.5)'],
  [[1_234.5, undefined], '1,235'],
  [[0, 0], '0'],
  [[NaN], '–'],
])('the spread of %j is %s', (samples, text) => {
  expect(spreadText(samples)).toBe(text);
});
