/**
 * The zone of tools that join a cluster, such as the command line. A tool that needs another zone has a tag of this name.
 *
 * @publicApi
 */
export const GWYH_VISITOR = 'gwyh-visitor';
