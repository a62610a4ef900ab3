import { testRestartedSeed } from '../../../simulation/membership/restarted-seed-suite.js';

testRestartedSeed({
  returning: [30, 70, 200],
  crashedWatcher: [200],
  crashedWatchers: [200],
  instant: [30],
  absent: [200],
  lossy: [60],
});
