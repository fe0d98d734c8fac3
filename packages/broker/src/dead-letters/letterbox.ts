export { LocalDeadLetterPublisher as TopicLetterbox } from './dead-letter-publisher.js';
