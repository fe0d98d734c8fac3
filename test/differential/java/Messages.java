import java.nio.charset.StandardCharsets;
import java.time.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.schema.*;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.client.impl.BatchMessageIdImpl;
import org.apache.pulsar.common.schema.*;

/** Publishes a program's messages, and translates received messages and ids back into labels. */
class Messages {
  record Sent(int label, String key, String text, long publishTime, MessageIdAdv id) {}

  /** The clock of the program's client, which stamps each message with the time chosen for it. */
  static class ProducerClock extends Clock {
    volatile long millis;
    public Instant instant() { return Instant.ofEpochMilli(millis); }
    public ZoneId getZone() { return ZoneOffset.UTC; }
    public Clock withZone(ZoneId zone) { return this; }
  }

  static final int CHUNK_BYTES = 400;
  static final String[] FIELDS = {
    "{'name':'text','type':'string'}",
    "{'name':'text','type':'string'},{'name':'note','type':['null','string'],'default':null}",
    "{'name':'text','type':'string'},{'name':'required','type':'int'}",
  };

  final ProducerClock clock = new ProducerClock();
  private final TreeMap<Integer, Sent> sent = new TreeMap<>();
  private final Map<String, List<Sent>> entries = new HashMap<>();
  private final Set<String> changedPartitions = new TreeSet<>();
  private final String topic, schema;
  private long lastMillis;

  Messages(String topic, String schema) {
    this.topic = topic;
    this.schema = schema;
  }

  @SuppressWarnings("unchecked")
  Schema<Object> readerSchema() {
    return (Schema<Object>) (schema.equals("bytes") ? Schema.BYTES : schema.equals("string") ? Schema.STRING : Schema.AUTO_CONSUME());
  }

  @SuppressWarnings("unchecked")
  private Schema<Object> writerSchema(int revision) {
    if (schema.equals("bytes") || schema.equals("string")) return readerSchema();
    var definition = ("{'type':'record','name':'Value','fields':[" + FIELDS[revision] + "]}").replace('\'', '"');
    var type = SchemaType.valueOf(schema.toUpperCase());
    return (Schema<Object>) (Schema<?>) Schema.generic(SchemaInfo.builder().name("").type(type).schema(definition.getBytes()).properties(Map.of()).build());
  }

  void publish(PulsarClient client, Step step, Transaction transaction) throws Exception {
    var writerSchema = writerSchema(step.revision);
    try (var producer = producer(client.newProducer(writerSchema), step)) {
      var receipts = new ArrayList<CompletableFuture<Sent>>();
      for (int i = 0; i < step.count; i++) {
        int label = step.first + i;
        char letter = step.keys.charAt(i % step.keys.length());
        String key = letter == '-' ? null : String.valueOf(Character.toLowerCase(letter));
        String text = Character.isUpperCase(letter) ? null : text(label, step.chunks);
        // Batching by key reorders messages, which must not put their times out of order.
        if (i == 0 || !step.batchByKey) clock.millis = nextMillis() + TimeUnit.HOURS.toMillis(step.skewHours);
        long time = clock.millis;
        var message = transaction == null ? producer.newMessage() : producer.newMessage(transaction);
        if (key != null) message.key(key);
        message.property("label", "" + label).eventTime(label + 1).value(text == null ? null : value(writerSchema, text, step.revision));
        receipts.add(message.sendAsync().thenApply(id -> new Sent(label, key, text, time, (MessageIdAdv) id)));
      }
      producer.flush();
      for (var receipt : receipts) {
        var one = Execution.await(receipt);
        sent.put(one.label, one);
        changedPartitions.add(topicAt("" + one.label));
        entries.computeIfAbsent(entry(one.id), entry -> new ArrayList<>()).add(one);
      }
    }
    // Messages must be in the broker's past before the next step expires them.
    Thread.sleep(Math.max(0, lastMillis + 2 - System.currentTimeMillis()));
  }

  List<String> takeChangedPartitions() {
    var changed = List.copyOf(changedPartitions);
    changedPartitions.clear();
    return changed;
  }

  /** Publish times increase, so that the outcome of a seek by time does not depend on the machine's speed. */
  private long nextMillis() {
    return lastMillis = Math.max(lastMillis + 1, System.currentTimeMillis());
  }

  private Producer<Object> producer(ProducerBuilder<Object> builder, Step step) throws Exception {
    builder.topic(topic).enableBatching(step.batch > 0).messageRouter(new MessageRouter() {
      public int choosePartition(Message<?> message, TopicMetadata metadata) {
        return (message.hasKey() ? message.getKey().charAt(0) : step.first) % metadata.numPartitions();
      }
    });
    if (step.batch > 0) builder.batchingMaxMessages(step.batch).batchingMaxPublishDelay(1, TimeUnit.HOURS);
    if (step.batchByKey) builder.batcherBuilder(BatcherBuilder.KEY_BASED);
    if (step.chunks > 0) builder.enableChunking(true).chunkMaxMessageSize(CHUNK_BYTES);
    if (step.codec != null) builder.compressionType(CompressionType.valueOf(step.codec));
    // The client sizes chunks by the length of their metadata, which includes the producer's name.
    return builder.producerName("p" + step.first).create();
  }

  private static String text(int label, int chunks) {
    var text = new StringBuilder("value of " + label);
    var random = new Random(label);
    while (text.length() < (chunks - 0.5) * CHUNK_BYTES) text.append((char) ('#' + random.nextInt(57)));
    return text.toString();
  }

  private Object value(Schema<?> writerSchema, String text, int revision) {
    if (!(writerSchema instanceof GenericSchema<?> generic)) return schema.equals("bytes") ? text.getBytes() : text;
    var record = generic.newRecordBuilder().set("text", text);
    return (revision == 2 ? record.set("required", 1) : record).build();
  }

  static int label(Message<?> message) {
    return Integer.parseInt(message.getProperty("label"));
  }

  /** The label, followed by the redelivery count, the schema version and each field that is not as it was sent. */
  String describe(Message<?> message) {
    var original = sent.get(label(message));
    if (original == null) return label(message) + "!unconfirmed";
    var id = (MessageIdAdv) message.getMessageId();
    var version = message.getSchemaVersion();
    return original.label
        + (message.getRedeliveryCount() > 0 ? "#" + message.getRedeliveryCount() : "")
        + (version != null && version.length == 8 && version[7] > 0 ? "v" + version[7] : "")
        + (Objects.equals(message.getKey(), original.key) ? "" : "!key")
        + (Objects.equals(textOf(message), original.text) ? "" : "!value")
        + (message.getEventTime() == original.label + 1 ? "" : "!eventTime")
        + (message.getPublishTime() == entryOf(original).publishTime ? "" : "!publishTime")
        + (entry(id).equals(entry(original.id)) && Math.max(0, id.getBatchIndex()) == Math.max(0, original.id.getBatchIndex()) ? "" : "!id");
  }

  private static String textOf(Message<?> message) {
    try {
      return textOf(message.getValue());
    } catch (RuntimeException undecodable) {
      return undecodable.toString();
    }
  }

  static String textOf(Object value) {
    if (value instanceof GenericRecord record) return String.valueOf(record.getField("text"));
    return value instanceof byte[] bytes ? new String(bytes, StandardCharsets.UTF_8) : (String) value;
  }

  /** The label of the message with this id. An id without a batch index stands for the last message of its batch. */
  String describe(MessageIdAdv id, int partition) {
    if (id.getEntryId() < 0) return "none";
    var batch = entries.get(entry(partition, id));
    if (batch == null) return "other";
    return "" + batch.get(id.getBatchIndex() < 0 ? batch.size() - 1 : Math.min(id.getBatchIndex(), batch.size() - 1)).label;
  }

  /** The key by which a broker routes the message: that of the first message in its batch. */
  String routingKey(Message<?> message) {
    var original = sent.get(label(message));
    return original == null ? null : entryOf(original).key;
  }

  /** Null for `earliest` and `latest`, and if nothing was published. */
  Sent at(String position) {
    if (!Character.isDigit(position.charAt(0)) || sent.isEmpty()) return null;
    return Objects.requireNonNullElse(sent.ceilingEntry(Integer.parseInt(position)), sent.lastEntry()).getValue();
  }

  /** The id as a consumer has it. A producer's lacks the batch size, without which a seek does not send the batch index. */
  MessageId idAt(String position) {
    if (at(position) == null) return position.equals("latest") ? MessageId.latest : MessageId.earliest;
    var id = at(position).id;
    if (id.getBatchIndex() < 0) return id;
    return new BatchMessageIdImpl(id.getLedgerId(), id.getEntryId(), id.getPartitionIndex(), id.getBatchIndex(), entries.get(entry(id)).size(), null);
  }

  long timeAt(String position) {
    return at(position) != null ? entryOf(at(position)).publishTime : position.equals("latest") ? nextMillis() : 1;
  }

  /** The partition that holds the message, or the whole topic. */
  String topicAt(String position) {
    return at(position) == null || at(position).id.getPartitionIndex() < 0 ? topic : topic + "-partition-" + at(position).id.getPartitionIndex();
  }

  private Sent entryOf(Sent message) {
    return entries.get(entry(message.id)).get(0);
  }

  static String entry(MessageIdAdv id) {
    return entry(id.getPartitionIndex(), id);
  }

  private static String entry(int partition, MessageIdAdv id) {
    return partition + ":" + id.getLedgerId() + ":" + id.getEntryId();
  }
}
