import type { KeyValue } from '@daybook/proto';
import { isoTime } from '../../../common/codecs/iso-time.ts';
import { redrivenJobId } from '../../../common/payloads/job-ids.ts';
import { encryptionContext } from '../../shared/encryption.ts';
import { jsonText, octets } from '../../shared/octet-texts.ts';
import type { DeliveredMessage } from './delivery-writer.ts';
/** The order of the members is Pulsar's; `payload` is the second one, with its name. */
export function deliveryText(message: DeliveredMessage, payload: string): string {
  const { messageId, properties, publishTimeMs, redeliveryCount, eventTimeMs, partitionKey, metadata } = message;
  let text = `{"messageId":"${messageId}",${payload},"properties":${propertiesText(properties)},"publishTime":"${isoTime(publishTimeMs)}","redeliveryCount":${redeliveryCount}`;
  if (eventTimeMs !== 0) text += `,"eventTime":"${isoTime(eventTimeMs)}"`;
  if (metadata.encryptionKeys.length > 0) text += `,"encryptionContext":${octets(JSON.stringify(encryptionContext(metadata)))}`;
  if (partitionKey !== undefined) text += `,"key":${jsonText(partitionKey)}`;
  if (metadata.schemaVersion?.length === 8) text += `,"schemaVersion":${Buffer.from(metadata.schemaVersion).readBigInt64BE()}`;
  const jobId = redrivenJobId(metadata);
  if (jobId !== undefined) text += `,"jobId":${jsonText(jobId)}`;
  return `${text}}`;
}

function propertiesText(properties: readonly KeyValue[]): string {
  if (properties.length === 0) return '{}';
  return `{${properties.map(({ key, value }) => `${jsonText(key)}:${jsonText(value)}`).join(',')}}`;
}
