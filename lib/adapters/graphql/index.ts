/** Entry point `nestjs-gwyh/graphql`. Needs `graphql-subscriptions`. */
export { GwyhPubSub, type GwyhPubSubIterator, type GwyhPubSubOptions } from './gwyh-pub-sub.js';
