import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.URI;
import java.net.http.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.common.schema.KeyValue;

/** Checks a broker with Pulsar's Java client. Arguments: SERVICE_URL HTTP_URL. */
public class Clients {
  static PulsarClient client;
  static String http;

  public static class Order {
    public long id;
  }

  public static void main(String[] arguments) throws Exception {
    client = PulsarClient.builder().serviceUrl(arguments[0]).build();
    http = arguments[1];
    for (var test : Clients.class.getDeclaredMethods()) {
      if (!test.getName().startsWith("test")) continue;
      try {
        test.invoke(null, "t" + UUID.randomUUID().toString().substring(0, 8));
        System.out.println("PASS " + test.getName());
      } catch (ReflectiveOperationException error) {
        System.out.println("FAIL " + test.getName() + " " + error.getCause());
      }
    }
    System.exit(0);
  }

  static void same(Object actual, Object expected) {
    if (!Objects.deepEquals(actual, expected)) throw new AssertionError(actual + " != " + expected + " at " + new Error().getStackTrace()[1]);
  }

  static void refused(Class<?> expected, Callable<?> call) {
    try {
      same(call.call(), expected);
    } catch (Exception error) {
      same(error.getClass(), expected);
    }
  }

  static void until(Callable<Boolean> isDone) throws Exception {
    for (int tries = 0; !isDone.call(); tries++, Thread.sleep(50)) if (tries == 400) throw new TimeoutException();
  }

  static String rest(String method, String path, String body) throws Exception {
    var request = HttpRequest.newBuilder(URI.create(http + "/admin/v2/persistent/public/default/" + path))
        .header("content-type", "application/json").method(method, HttpRequest.BodyPublishers.ofString(body));
    var response = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
    same(response.statusCode() / 100, 2);
    return response.body();
  }

  static ProducerBuilder<String> producer(String topic) {
    return client.newProducer(Schema.STRING).topic(topic);
  }

  static ConsumerBuilder<String> consumer(String topic) {
    return client.newConsumer(Schema.STRING).topic(topic).subscriptionName("s").subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
  }

  /** Sends each character as a message of one batch. */
  static void batch(String topic, String values) throws Exception {
    try (var producer = producer(topic).batchingMaxPublishDelay(1, TimeUnit.HOURS).create()) {
      for (var value : values.split("")) producer.sendAsync(value);
      producer.flush();
    }
  }

  /** Expects exactly one message for each character. */
  static List<Message<String>> expect(Consumer<String> consumer, String values) throws Exception {
    var messages = new ArrayList<Message<String>>();
    for (Message<String> one; (one = consumer.receive(messages.size() < values.length() ? 20_000 : 150, MILLISECONDS)) != null; ) messages.add(one);
    same(String.join("", messages.stream().map(Message::getValue).toList()), values);
    return messages;
  }

  static String readAll(Reader<String> reader) throws Exception {
    var values = new StringBuilder();
    while (reader.hasMessageAvailable()) values.append(reader.readNext(20, SECONDS).getValue());
    return values.toString();
  }

  static void testBatchIndexAndCumulativeAcknowledgements(String topic) throws Exception {
    batch(topic, "abcde");
    var builder = consumer(topic).enableBatchIndexAcknowledgment(true).isAckReceiptEnabled(true).receiverQueueSize(2);
    try (var consumer = builder.subscribe()) {
      consumer.acknowledge(expect(consumer, "abcde").get(3));
    }
    try (var consumer = builder.subscribe()) {
      consumer.acknowledgeCumulative(expect(consumer, "abce").get(1));
    }
    var consumer = builder.subscribe();
    expect(consumer, "ce");
    consumer.redeliverUnacknowledgedMessages();
    expect(consumer, "ce");
  }

  static void testReadersAndSeek(String topic) throws Exception {
    var readers = client.newReader(Schema.STRING).topic(topic);
    same(readAll(readers.startMessageId(MessageId.earliest).create()), "");
    batch(topic, "abc");
    Thread.sleep(5);
    batch(topic, "de");
    var consumer = consumer(topic).startMessageIdInclusive().subscribe();
    var messages = expect(consumer, "abcde");
    same(readAll(readers.startMessageId(messages.get(1).getMessageId()).create()), "cde");
    var reader = readers.startMessageId(MessageId.latest).create();
    same(readAll(reader), "");
    reader.seek(messages.get(3).getPublishTime());
    same(readAll(reader), "de");
    same(readAll(readers.startMessageIdInclusive().create()), "e");
    consumer.seek(messages.get(2).getMessageId());
    expect(consumer, "cde");
    consumer.unsubscribe();
  }

  static void testTableViewOverCompressedBatches(String topic) throws Exception {
    var expected = new HashMap<String, String>();
    for (var codec : CompressionType.values()) {
      var producer = producer(topic).compressionType(codec).batchingMaxPublishDelay(1, TimeUnit.HOURS).create();
      for (var value : List.of("old".repeat(5000), "new")) producer.newMessage().key(codec.name()).value(value).sendAsync();
      producer.newMessage().key("deleted").value(null).sendAsync();
      producer.flush();
      expected.put(codec.name(), "new");
    }
    rest("PUT", topic + "/compaction", "");
    until(() -> rest("GET", topic + "/compaction", "").contains("SUCCESS"));
    // With a short name, the client takes the topic for a non-persistent one.
    var view = client.newTableView(Schema.STRING).topic("persistent://public/default/" + topic).createAsync().get(20, SECONDS);
    same(new HashSet<>(view.entrySet()), expected.entrySet());
    same(readAll(client.newReader(Schema.STRING).topic(topic).readCompacted(true).startMessageId(MessageId.earliest).create()), "new".repeat(5));
  }

  static void testDeduplicationThroughAnUnload(String topic) throws Exception {
    var consumer = consumer(topic).subscribe();
    rest("POST", topic + "/deduplicationEnabled", "true");
    var builder = producer(topic).producerName("p").enableBatching(false);
    try (var producer = builder.create()) {
      for (int i = 0; i < 300; i++) producer.sendAsync("" + i % 10);
      consumer.close();
      rest("PUT", topic + "/unload", "");
      producer.flush();
    }
    var producer = builder.create();
    same(producer.getLastSequenceId(), 299L);
    producer.newMessage().sequenceId(7).value("x").send();
    expect(consumer(topic).subscribe(), "0123456789".repeat(30));
  }

  static void testAccessModes(String topic) throws Exception {
    var first = producer(topic).accessMode(ProducerAccessMode.Exclusive).create();
    refused(PulsarClientException.ProducerBusyException.class, () -> producer(topic).create());
    var waiting = producer(topic).accessMode(ProducerAccessMode.WaitForExclusive).createAsync();
    refused(TimeoutException.class, () -> waiting.get(300, MILLISECONDS));
    first.close();
    waiting.get(20, SECONDS).send("a");
    producer(topic).accessMode(ProducerAccessMode.ExclusiveWithFencing).create();
    refused(PulsarClientException.ProducerFencedException.class, () -> waiting.get().send("b"));
  }

  static void testRetryAndDeadLetterTopics(String topic) throws Exception {
    var policy = DeadLetterPolicy.builder().maxRedeliverCount(1).deadLetterTopic(topic + "-failed").initialSubscriptionName("s").build();
    var consumer = consumer(topic).subscriptionType(SubscriptionType.Shared).enableRetry(true).deadLetterPolicy(policy).subscribe();
    batch(topic, "a");
    for (int i = 0; i < 2; i++) consumer.reconsumeLater(expect(consumer, "a").get(0), 100, MILLISECONDS);
    expect(consumer(topic + "-failed").subscribe(), "a");
    same(rest("GET", topic + "-failed/redrive", "").contains("\"pending\":1"), true);
  }

  static void testTopicWatcher(String topic) throws Exception {
    var consumer = client.newConsumer(Schema.STRING).topicsPattern("persistent://public/default/" + topic + ".*").subscriptionName("s")
        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest).subscribe();
    Thread.sleep(300);
    rest("PUT", topic + "x/partitions", "3");
    batch(topic + "x", "a");
    expect(consumer, "a");
  }

  static void testSchemas(String topic) throws Exception {
    var order = new Order();
    order.id = Long.MIN_VALUE + 1;
    client.newProducer(Schema.KeyValue(Schema.INT32, Schema.AVRO(Order.class))).topic(topic).create().send(new KeyValue<>(7, order));
    var reader = client.newReader(Schema.AUTO_CONSUME()).topic(topic).startMessageId(MessageId.earliest).create();
    var pair = (KeyValue<?, ?>) reader.readNext(20, SECONDS).getValue().getNativeObject();
    same(pair.getKey(), 7);
    same(((org.apache.pulsar.client.api.schema.GenericRecord) pair.getValue()).getField("id"), order.id);
    refused(PulsarClientException.IncompatibleSchemaException.class, () -> producer(topic).create());
  }

  static void testChunksOnASharedSubscription(String topic) throws Exception {
    var received = new LinkedBlockingQueue<String>();
    for (int i = 0; i < 3; i++) {
      consumer(topic).subscriptionType(SubscriptionType.Shared).receiverQueueSize(2).messageListener((c, m) -> received.add(m.getValue())).subscribe();
    }
    var producer = producer(topic).enableBatching(false).enableChunking(true).chunkMaxMessageSize(100).create();
    for (int i = 0; i < 5; i++) producer.send("x".repeat(1000));
    for (int i = 0; i < 5; i++) same(received.poll(20, SECONDS), "x".repeat(1000));
  }

  /** The client interleaves the chunks of concurrent sends, so a message can complete after one with a higher sequence id. */
  static void testConcurrentChunksWithDeduplication(String topic) throws Exception {
    var consumer = consumer(topic).subscribe();
    rest("POST", topic + "/deduplicationEnabled", "true");
    until(() -> rest("GET", topic + "/stats", "").contains("\"Enabled\""));
    var producer = producer(topic).enableBatching(false).enableChunking(true).chunkMaxMessageSize(100).create();
    var sends = new ArrayList<Callable<MessageId>>();
    var missing = new HashSet<String>();
    for (int i = 0; i < 40; i++) missing.add(i + "x".repeat(i % 2 * 20_000));
    for (var value : missing) sends.add(() -> producer.send(value));
    for (var sent : Executors.newFixedThreadPool(4).invokeAll(sends, 60, SECONDS)) sent.get();
    for (Message<String> next; !missing.isEmpty() && (next = consumer.receive(20, SECONDS)) != null; ) same(missing.remove(next.getValue()), true);
    same(missing.size(), 0);
  }

  static void testEncryption(String topic) throws Exception {
    var keys = java.security.KeyPairGenerator.getInstance("RSA").generateKeyPair();
    var pkcs8 = keys.getPrivate().getEncoded();
    var producer = producer(topic).addEncryptionKey("k").defaultCryptoKeyReader(pem("PUBLIC", keys.getPublic().getEncoded())).create();
    for (var value : List.of("a", "b")) producer.sendAsync(value);
    // The client wants PKCS #1, which follows a header of 26 bytes.
    expect(consumer(topic).defaultCryptoKeyReader(pem("RSA PRIVATE", Arrays.copyOfRange(pkcs8, 26, pkcs8.length))).subscribe(), "ab");
  }

  static String pem(String kind, byte[] key) {
    var text = "-----BEGIN %1$s KEY-----\n%2$s\n-----END %1$s KEY-----\n".formatted(kind, Base64.getMimeEncoder().encodeToString(key));
    return "data:application/x-pem-file;base64," + Base64.getEncoder().encodeToString(text.getBytes());
  }

  static void testFailoverAndEndOfTopic(String topic) throws Exception {
    var events = new LinkedBlockingQueue<Boolean>();
    var first = consumer(topic).subscriptionType(SubscriptionType.Failover).subscribe();
    var second = consumer(topic).subscriptionType(SubscriptionType.Failover).consumerEventListener(new ConsumerEventListener() {
      public void becameActive(Consumer<?> consumer, int partition) { events.add(true); }
      public void becameInactive(Consumer<?> consumer, int partition) { events.add(false); }
    }).subscribe();
    same(events.poll(20, SECONDS), false);
    batch(topic, "a");
    first.close();
    same(events.poll(20, SECONDS), true);
    rest("POST", topic + "/terminate", "");
    second.acknowledge(expect(second, "a").get(0));
    until(second::hasReachedEndOfTopic);
    refused(PulsarClientException.TopicTerminatedException.class, () -> producer(topic).create());
  }

  static void testStickyRanges(String topic) throws Exception {
    var builder = consumer(topic).subscriptionType(SubscriptionType.Key_Shared).keySharedPolicy(KeySharedPolicy.stickyHashRange().ranges(Range.of(0, 65535)));
    batch(topic, "ab");
    expect(builder.subscribe(), "ab");
    refused(PulsarClientException.ConsumerAssignException.class, builder::subscribe);
  }
}
