import { createHash } from 'node:crypto';
import { Injectable } from '@nestjs/common';
import { KafkaParser } from '@nestjs/microservices';
import { KafkaRequestSerializer } from '@nestjs/microservices/serializers/kafka-request.serializer.js';
import { GwyhClientProxy, GwyhRecord, GwyhRecordBuilder } from 'nestjs-gwyh';

@Injectable()
export class TopicClient {
  constructor(private readonly client: GwyhClientProxy) {}

  emit(topic: string, message: unknown) {
    return this.client.emit(topic, toRecord(message));
  }

  // oxlint-disable-next-line typescript/no-explicit-any -- the default of ClientKafka.send()
  send<Reply = any>(topic: string, message: unknown) {
    return this.client.send<Reply>(topic, toRecord(message));
  }
}

function toRecord(message: unknown) {
  if (message instanceof GwyhRecord) return message;
  // Nest's own conversions, so that handlers get the same value as on Kafka.
  const { key, value, headers } = new KafkaRequestSerializer().serialize(message);
  const record = new GwyhRecordBuilder(new KafkaParser().decode(value));
  if (key !== undefined && key !== null) record.setKey(toKey(key));
  const present = Object.entries(headers).filter(([, header]) => header !== undefined);
  return record.setHeaders(Object.fromEntries(present.map(([name, header]) => [name, String(header)]))).build();
}

/** A key must be text of 1 to 127 bytes. Any other key is replaced by its hash. */
function toKey(key: string | Buffer) {
  const text = Buffer.from(key).toString();
  const fits = text !== '' && Buffer.byteLength(text) <= 127;
  return fits ? text : createHash('sha256').update(key).digest('hex');
}
