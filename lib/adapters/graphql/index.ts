/** Entry point `nestjs-gwyh/graphql`. Needs `graphql-subscriptions`. */
export { GwyhPubSub } from './gwyh-pub-sub.js';
export type { GwyhPubSubIterator, GwyhPubSubOptions } from './gwyh-pub-sub.js';
