import static java.util.concurrent.TimeUnit.*;

import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.transaction.Transaction;

/** Transactions on Pulsar's Java client. The same checks can run against Pulsar itself. */
public class Transactions {
  interface Check { void run(String topic) throws Exception; }

  static PulsarClient client;

  static Transaction begin(long timeoutMs) throws Exception {
    return client.newTransaction().withTransactionTimeout(timeoutMs, MILLISECONDS).build().get();
  }

  static Producer<String> producer(String topic) throws Exception {
    return client.newProducer(Schema.STRING).topic(topic).batchingMaxPublishDelay(1, HOURS).sendTimeout(0, SECONDS).create();
  }

  static Consumer<String> consumer(String topic, SubscriptionType type) throws Exception {
    return client.newConsumer(Schema.STRING).topic(topic).subscriptionName("s").subscriptionType(type).enableBatchIndexAcknowledgment(true)
        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest).subscribe();
  }

  /** Receives exactly these values. */
  static List<Message<String>> expect(Consumer<String> consumer, String... values) throws Exception {
    var messages = new ArrayList<Message<String>>();
    for (Message<String> one; (one = consumer.receive(messages.size() < values.length ? 20_000 : 300, MILLISECONDS)) != null; ) messages.add(one);
    same(messages.stream().map(Message::getValue).toList(), List.of(values));
    return messages;
  }

  static void same(Object found, Object wanted) {
    if (!wanted.equals(found)) throw new AssertionError(found + " instead of " + wanted);
  }

  static void conflicts(CompletableFuture<Void> ack) throws Exception {
    same(ack.handle((done, error) -> String.valueOf(error).contains("TransactionConflict") ? "conflict" : error).get(20, SECONDS), "conflict");
  }

  static void sendBatch(Producer<String> producer, String... values) throws Exception {
    for (var value : values) producer.sendAsync(value);
    producer.flush();
  }

  static void commitAndAbort(String topic) throws Exception {
    var consumer = consumer(topic, SubscriptionType.Exclusive);
    var producer = client.newProducer(Schema.STRING).topic(topic).create();
    Transaction kept = begin(60_000), dropped = begin(60_000);
    producer.newMessage(kept).value("kept").send();
    producer.send("plain");
    producer.newMessage(dropped).value("dropped").send();
    dropped.abort().get();
    expect(consumer);
    kept.commit().get();
    expect(consumer, "kept", "plain");
    consumer.redeliverUnacknowledgedMessages();
    expect(consumer, "kept", "plain");
    var reader = client.newReader(Schema.STRING).topic(topic).startMessageId(MessageId.earliest).create();
    var read = new ArrayList<String>();
    while (reader.hasMessageAvailable()) read.add(reader.readNext(10, SECONDS).getValue());
    same(read, List.of("kept", "plain"));
  }

  static void batchIndexes(String topic) throws Exception {
    var consumer = consumer(topic, SubscriptionType.Shared);
    sendBatch(producer(topic), "a", "b", "c");
    var messages = expect(consumer, "a", "b", "c");
    Transaction one = begin(60_000), other = begin(60_000);
    consumer.acknowledgeAsync(messages.get(0).getMessageId(), one).get();
    consumer.acknowledgeAsync(messages.get(1).getMessageId(), other).get();
    conflicts(consumer.acknowledgeAsync(messages.get(1).getMessageId(), begin(5000)));
    consumer.close();
    consumer = consumer(topic, SubscriptionType.Shared);
    consumer.acknowledgeAsync(expect(consumer, "c").get(0).getMessageId(), one).get();
    one.commit().get();
    other.abort().get();
    expect(consumer, "b");
  }

  static void cumulative(String topic) throws Exception {
    var consumer = consumer(topic, SubscriptionType.Failover);
    var producer = producer(topic);
    sendBatch(producer, "a");
    sendBatch(producer, "b", "c");
    var id = expect(consumer, "a", "b", "c").get(1).getMessageId();
    Transaction dropped = begin(60_000), kept = begin(60_000);
    consumer.acknowledgeCumulativeAsync(id, dropped).get();
    conflicts(consumer.acknowledgeCumulativeAsync(id, begin(5000)));
    dropped.abort().get();
    expect(consumer);
    consumer.redeliverUnacknowledgedMessages();
    consumer.acknowledgeCumulativeAsync(expect(consumer, "a", "b", "c").get(1).getMessageId(), kept).get();
    kept.commit().get();
    consumer.close();
    expect(consumer(topic, SubscriptionType.Failover), "c");
  }

  static void timeout(String topic) throws Exception {
    var consumer = consumer(topic, SubscriptionType.Shared);
    var producer = client.newProducer(Schema.STRING).topic(topic).create();
    producer.send("a");
    var id = expect(consumer, "a").get(0).getMessageId();
    Transaction abandoned = begin(4000), kept = begin(60_000);
    producer.newMessage(abandoned).value("never").send();
    consumer.acknowledgeAsync(id, abandoned).get();
    same(expect(consumer, "a").get(0).getRedeliveryCount(), 1);
    consumer.acknowledgeAsync(id, kept).get();
    kept.commit().get();
    conflicts(consumer.acknowledgeAsync(id, begin(5000)));
  }

  public static void main(String[] args) throws Exception {
    client = PulsarClient.builder().serviceUrl(args[0]).enableTransaction(true).build();
    Map<String, Check> checks = Map.of("commit-and-abort", Transactions::commitAndAbort, "batch-indexes", Transactions::batchIndexes,
        "cumulative", Transactions::cumulative, "timeout", Transactions::timeout);
    checks.entrySet().parallelStream().forEach(check -> {
      try {
        check.getValue().run("txn-" + check.getKey() + "-" + System.nanoTime());
        System.out.println("PASS " + check.getKey());
      } catch (Throwable error) {
        System.out.println("FAIL " + check.getKey() + ": " + error + " " + Arrays.stream(error.getStackTrace()).limit(4).toList());
      }
    });
    System.exit(0);
  }
}
