import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.function.BiConsumer;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.schema.GenericRecord;
import org.apache.pulsar.client.api.transaction.Transaction;

/**
 * The applications of migration-main.ts: PULSAR_URL DAYBOOK_URL RETAINED_COUNT FOLDER SEND_TIMEOUT_SECONDS. They are
 * connected to Pulsar only, and run until the file FOLDER/moved exists. Each check prints a line that begins with "ok" or "FAILED".
 */
public class Migration {
  public static class Order { public int number; }
  public static class NotedOrder { public int number; public String note; }

  static final String prefix = "persistent://shop/live/";
  static final int keysCount = 16;
  static final byte[] large = new byte[6_000_000];

  /** The numbers that one subscription has processed. */
  static class Seen {
    final String name;
    final BitSet numbers = new BitSet();
    final int[] lastOfKey = new int[keysCount];
    int repeats, disorders;

    Seen(String name) { this.name = name; }

    synchronized void add(int number) {
      if (numbers.get(number)) repeats++;
      else if (number < lastOfKey[number % keysCount]) disorders++;
      else lastOfKey[number % keysCount] = number;
      numbers.set(number);
    }

    synchronized int count() { return numbers.cardinality(); }

    void expect(int count, boolean isOrdered, int repeatsMax) throws Exception {
      for (int before = -1, still = 0; count() < count && still < 300; Thread.sleep(100)) {
        still = count() == before ? still + 1 : 0;
        before = count();
      }
      check(count() == count && (!isOrdered || disorders == 0) && repeats <= repeatsMax,
          name + ": " + count() + " of " + count + " messages, " + repeats + " repeated" + (isOrdered ? ", " + disorders + " out of order" : ""));
    }
  }

  static void check(boolean isOk, String text) { System.out.println((isOk ? "ok " : "FAILED ") + text); }

  static int numberOf(Message<GenericRecord> message) { return (Integer) message.getValue().getField("number"); }

  static ConsumerBuilder<GenericRecord> orders(PulsarClient client, String name, SubscriptionType type) {
    return client.newConsumer(Schema.AUTO_CONSUME()).topic(prefix + "orders").subscriptionName(name).subscriptionType(type)
        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
  }

  static List<String> readAll(PulsarClient client, String topic, boolean isCompacted) throws Exception {
    List<String> values = new ArrayList<>();
    try (Reader<String> reader = client.newReader(Schema.STRING).topic(prefix + topic).startMessageId(MessageId.earliest).readCompacted(isCompacted).create()) {
      while (reader.hasMessageAvailable()) values.add(reader.readNext(10, TimeUnit.SECONDS).getValue());
    }
    return values;
  }

  /** Topics without live clients, each with something that a copy could get wrong. */
  static void fillQuietTopics(String url) throws Exception {
    try (PulsarClient client = PulsarClient.builder().serviceUrl(url).enableTransaction(true).build()) {
      Producer<String> payments = client.newProducer(Schema.STRING).topic(prefix + "payments").sendTimeout(0, TimeUnit.SECONDS).create();
      for (int i = 0; i < 4; i++) {
        Transaction transaction = client.newTransaction().build().get();
        payments.newMessage(transaction).value("t" + i).send();
        (i % 2 == 0 ? transaction.commit() : transaction.abort()).get();
      }
      Producer<String> prices = client.newProducer(Schema.STRING).topic(prefix + "prices").create();
      for (String pair : "a=1 b=1 a=2 c=1".split(" ")) prices.newMessage().key(pair.substring(0, 1)).value(pair).send();
      client.newProducer(Schema.STRING).topic(prefix + "ended").create().send("last");
      Consumer<String> jobs = client.newConsumer(Schema.STRING).topic(prefix + "jobs").subscriptionName("a worker+1").subscriptionType(SubscriptionType.Shared).subscribe();
      Producer<String> producer = client.newProducer(Schema.STRING).topic(prefix + "jobs").producerName("once").enableBatching(false).sendTimeout(0, TimeUnit.SECONDS).create();
      for (int i = 0; i < 6; i++) producer.send("j" + i);
      producer.newMessage().value("tomorrow").deliverAfter(1, TimeUnit.DAYS).send();
      for (int i = 0; i < 6; i++) {
        Message<String> job = jobs.receive();
        if (i != 1 && i != 4) jobs.acknowledge(job);
      }
      jobs.close();
      new Random(1).nextBytes(large);
      client.newProducer().topic(prefix + "files").enableBatching(false).enableChunking(true).create().send(large);
    }
  }

  static void checkQuietTopics(PulsarClient client) throws Exception {
    List<String> payments = readAll(client, "payments", false), prices = readAll(client, "prices", true);
    check(payments.equals(List.of("t0", "t2")), "committed messages: " + payments);
    check(prices.equals(List.of("b=1", "a=2", "c=1")), "compacted view: " + prices);
    Throwable refusal = client.newProducer(Schema.STRING).topic(prefix + "ended").createAsync().handle((producer, error) -> error).get();
    check(String.valueOf(refusal).contains("Terminated") && readAll(client, "ended", false).equals(List.of("last")), "terminated topic");
    Consumer<String> jobs = client.newConsumer(Schema.STRING).topic(prefix + "jobs").subscriptionName("a worker+1").subscriptionType(SubscriptionType.Shared).subscribe();
    List<String> left = new ArrayList<>();
    for (Message<String> job; (job = jobs.receive(left.size() < 2 ? 10_000 : 300, TimeUnit.MILLISECONDS)) != null; ) left.add(job.getValue());
    check(left.equals(List.of("j1", "j4")), "unacknowledged and due: " + left);
    long sequenceId = client.newProducer(Schema.STRING).topic(prefix + "jobs").producerName("once").create().getLastSequenceId();
    check(sequenceId == 6, "last sequence id: " + sequenceId);
    Message<byte[]> file = client.newReader().topic(prefix + "files").startMessageId(MessageId.earliest).create().readNext(10, TimeUnit.SECONDS);
    check(file != null && Arrays.equals(file.getData(), large), "chunked message");
  }

  public static void main(String[] words) throws Exception {
    // The client's threads would keep the JVM running after an exception.
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    int retainedCount = Integer.parseInt(words[2]), sendTimeout = Integer.parseInt(words[4]);
    fillQuietTopics(words[0]);
    PulsarClient client = PulsarClient.builder().serviceUrl(words[0]).listenerThreads(4).build();
    orders(client, "idle", SubscriptionType.Failover).subscribe().close();
    Seen cumulative = new Seen("Failover, cumulative"), shared = new Seen("Shared"), slow = new Seen("Key_Shared with a backlog"), read = new Seen("reader");
    // Its own client, so that waiting holds up no other listener.
    PulsarClient slowClient = PulsarClient.builder().serviceUrl(words[0]).build();
    AtomicBoolean isMoved = new AtomicBoolean();
    orders(slowClient, "slow", SubscriptionType.Key_Shared).messageListener((consumer, message) -> {
      if (!isMoved.get()) java.util.concurrent.locks.LockSupport.parkNanos(10_000_000);
      slow.add(numberOf(message));
      consumer.acknowledgeAsync(message);
    }).subscribe();
    orders(client, "cumulative", SubscriptionType.Failover).messageListener((consumer, message) -> {
      cumulative.add(numberOf(message));
      consumer.acknowledgeCumulativeAsync(message);
    }).subscribe();
    for (int i = 0; i < 2; i++)
      orders(client, "shared", SubscriptionType.Shared).messageListener((consumer, message) -> {
        shared.add(numberOf(message));
        consumer.acknowledgeAsync(message);
      }).subscribe();

    AtomicInteger failures = new AtomicInteger();
    AtomicLong waitMaxMs = new AtomicLong();
    Producer<Order> old = client.newProducer(Schema.AVRO(Order.class)).topic(prefix + "orders").blockIfQueueFull(true).maxPendingMessages(5000)
        .batcherBuilder(BatcherBuilder.KEY_BASED).batchingMaxMessages(100).compressionType(CompressionType.LZ4).create();
    for (int number = 0; number < retainedCount; number++) {
      Order order = new Order();
      order.number = number;
      old.newMessage().key("k" + number % keysCount).value(order).sendAsync().exceptionally(error -> { failures.incrementAndGet(); return null; });
    }
    old.flush();
    old.close();
    Producer<NotedOrder> orders = client.newProducer(Schema.AVRO(NotedOrder.class)).topic(prefix + "orders").batcherBuilder(BatcherBuilder.KEY_BASED)
        .sendTimeout(sendTimeout, TimeUnit.SECONDS).create();
    Producer<Integer> ticks = client.newProducer(Schema.INT32).topic(prefix + "ticks").enableBatching(false).sendTimeout(sendTimeout, TimeUnit.SECONDS).create();
    client.newReader(Schema.INT32).topic(prefix + "ticks").startMessageId(MessageId.earliest).readerListener((reader, message) -> read.add(message.getValue())).create();
    System.out.println("loaded");

    int liveCount = 0;
    for (int afterMove = 0; afterMove < 200; liveCount++, Thread.sleep(5)) {
      NotedOrder order = new NotedOrder();
      order.number = retainedCount + liveCount;
      long startMs = System.currentTimeMillis();
      BiConsumer<MessageId, Throwable> sent = (id, error) -> {
        if (error != null) failures.incrementAndGet();
        waitMaxMs.accumulateAndGet(System.currentTimeMillis() - startMs, Math::max);
      };
      orders.newMessage().key("k" + order.number % keysCount).value(order).sendAsync().whenComplete(sent);
      ticks.sendAsync(liveCount).whenComplete(sent);
      if (Files.exists(Path.of(words[3], "moved"))) afterMove++;
    }
    isMoved.set(true);
    orders.flush();
    ticks.flush();
    check(failures.get() == 0, "producers: " + failures + " failed sends, longest wait " + waitMaxMs + " ms");

    int count = retainedCount + liveCount;
    PulsarClient direct = PulsarClient.builder().serviceUrl(words[1]).build();
    Seen idle = new Seen("subscription without consumers");
    orders(direct, "idle", SubscriptionType.Failover).messageListener((consumer, message) -> idle.add(numberOf(message))).subscribe();
    checkQuietTopics(direct);
    // Only what consumers held without an acknowledgement comes again.
    for (Seen seen : List.of(cumulative, slow)) seen.expect(count, true, 10_000);
    shared.expect(count, false, 10_000);
    // These topics have no deduplication, so a send whose receipt is lost in the cut-over is stored again.
    idle.expect(count, true, 100);
    read.expect(liveCount, true, 100);
    System.exit(0);
  }
}
