/** Entry point `nestjs-gwyh/dashboard`, which does not load Nest. */
export { startDashboard, type Dashboard, type DashboardOptions } from './server.js';
export type { DashboardActions } from './cluster-monitor.js';
