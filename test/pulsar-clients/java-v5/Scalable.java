// java Scalable.java SERVICE_URL HTTP_URL [SOAK_FOLDER]
// Checks scalable topics with Pulsar 5's stock clients. Prints `ok NAME` or `FAILED NAME` for each check.
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.pulsar.client.admin.*;
import org.apache.pulsar.client.api.v5.*;
import org.apache.pulsar.client.api.v5.config.*;
import org.apache.pulsar.client.api.v5.schema.Schema;
import org.apache.pulsar.common.policies.data.AuthAction;
import org.apache.pulsar.common.policies.data.AutoScalePolicyOverride;
import org.apache.pulsar.common.policies.data.RetentionPolicies;
import org.apache.pulsar.common.policies.data.ScalableSubscriptionType;

public class Scalable {
  static final Duration POLL = Duration.ofMillis(100), WAIT = Duration.ofSeconds(Long.getLong("waitSeconds", 120));
  static final SubscriptionInitialPosition EARLIEST = SubscriptionInitialPosition.EARLIEST;
  static PulsarClient client;
  static PulsarAdmin admin;
  static ScalableTopics topics;

  interface Step { void run() throws Exception; }

  static void expect(Object found, Object wanted) {
    if (!Objects.equals(found, wanted)) throw new AssertionError("expected " + wanted + ", found " + found);
  }

  static void until(Object what, Callable<Boolean> isDone) throws Exception {
    for (long end = System.nanoTime() + WAIT.toNanos(); !isDone.call(); Thread.sleep(20))
      if (System.nanoTime() > end) throw new AssertionError("timed out: " + what);
  }

  static void refused(String text, Step step) {
    try { step.run(); } catch (Exception error) {
      if (error.toString().contains(text)) return;
      throw new AssertionError(error);
    }
    throw new AssertionError("not refused: " + text);
  }

  static Thread inThread(Step step) {
    Thread thread = new Thread(() -> { try { step.run(); } catch (Exception error) { throw new RuntimeException(error); } });
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  /** Publishes `KEY:N`, where N counts from 0 for each key. */
  static class Traffic {
    static final int KEYS = 200;
    final AtomicInteger confirmed = new AtomicInteger();
    final Queue<Throwable> failures = new ConcurrentLinkedQueue<>();
    final Producer<String> producer;
    final Thread thread;
    volatile int sent, perSecond = 1000;

    Traffic(String topic) throws Exception {
      producer = client.newProducer(Schema.string()).topic(topic).producerName("java").sendTimeout(Duration.ZERO).blockIfQueueFull(true).create();
      thread = inThread(() -> {
        for (; perSecond > 0; Thread.sleep(20))
          for (int left = Math.max(1, perSecond / 50); left > 0; left--, sent++) {
            String key = "java" + sent % KEYS;
            producer.async().newMessage().key(key).value(key + ":" + sent / KEYS).send()
                .whenComplete((id, error) -> { if (error == null) confirmed.incrementAndGet(); else failures.add(error); });
          }
      });
    }

    void flow() throws Exception {
      int goal = confirmed.get() + 300;
      until("sends are confirmed", () -> confirmed.get() >= goal || !failures.isEmpty());
    }

    int stop() throws Exception {
      perSecond = 0;
      thread.join();
      until("all sends end", () -> confirmed.get() + failures.size() == sent);
      producer.close();
      if (!failures.isEmpty()) throw new AssertionError(failures.size() + " of " + sent + " sends failed, the first with " + failures.peek());
      return sent;
    }
  }

  /** What the consumers of one subscription have received. */
  static class Tally {
    final Map<String, MessageId> ids = new HashMap<>();
    final Map<String, Integer> next = new HashMap<>();
    final Set<String> readers = ConcurrentHashMap.newKeySet();
    final List<Step> closers = new ArrayList<>();
    final String name;
    final boolean isOrdered;
    final Map<String, Integer> redeliveriesBySegment = new TreeMap<>();
    int storedTwice, outOfOrder;
    /** If a broker dies before a receipt and the segment is then sealed, this client stores the message again in a child. */
    boolean mayStoreTwice;
    /** A stream consumer that loses a segment can return one more message from it. The client drops that message's acknowledgement. */
    int redeliveriesPerSegmentMax;

    Tally(String name, boolean isOrdered) { this.name = name; this.isOrdered = isOrdered; }

    synchronized void add(Message<String> message) {
      MessageId first = ids.putIfAbsent(message.value(), message.id());
      String[] parts = message.value().split(":");
      if (first != null && first.compareTo(message.id()) == 0) redeliveriesBySegment.merge(message.topic(), 1, Integer::sum);
      else if (first != null) storedTwice++;
      else if (isOrdered && !Objects.equals(next.put(parts[0], Integer.parseInt(parts[1]) + 1), parts[1].equals("0") ? null : Integer.valueOf(parts[1]))) outOfOrder++;
    }

    void read(String reader, Callable<Message<String>> receive, java.util.function.Consumer<MessageId> acknowledge, AutoCloseable consumer) {
      AtomicBoolean isOpen = new AtomicBoolean(true);
      Thread thread = inThread(() -> {
        while (isOpen.get()) {
          Message<String> message = receive.call();
          if (message == null) continue;
          add(message);
          readers.add(reader);
          acknowledge.accept(message.id());
        }
      });
      closers.add(() -> { isOpen.set(false); thread.join(); consumer.close(); });
    }

    Tally stream(String topic, String consumerName) throws Exception {
      var consumer = client.newStreamConsumer(Schema.string()).topic(topic).subscriptionName(name).consumerName(consumerName).subscriptionInitialPosition(EARLIEST).subscribe();
      read(consumerName, () -> consumer.receive(POLL), consumer::acknowledgeCumulative, consumer);
      return this;
    }

    Tally queue(String topic) throws Exception {
      var consumer = client.newQueueConsumer(Schema.string()).topic(topic).subscriptionName(name).subscribe();
      read(name, () -> consumer.receive(POLL), consumer::acknowledge, consumer);
      return this;
    }

    Tally checkpoint(String topic, boolean isGroup) throws Exception {
      var builder = client.newCheckpointConsumer(Schema.string()).topic(topic).startPosition(Checkpoint.earliest());
      var consumer = (isGroup ? builder.consumerGroup(name) : builder).create();
      read(name, () -> consumer.receive(POLL), id -> {}, consumer);
      return this;
    }

    synchronized int count() { return ids.size(); }

    void finish(int total, boolean mayRedeliver) throws Exception {
      until(this, () -> count() >= total);
      for (Step close : closers) close.run();
      boolean hasTooManyRedeliveries = !mayRedeliver && redeliveriesBySegment.values().stream().anyMatch(n -> n > redeliveriesPerSegmentMax);
      if (count() != total || (mayStoreTwice ? 0 : storedTwice) + outOfOrder > 0 || hasTooManyRedeliveries) throw new AssertionError(this + " of " + total);
    }

    public synchronized String toString() {
      return name + ": " + count() + " received, " + redeliveriesBySegment + " redelivered, " + storedTwice + " stored twice, " + outOfOrder + " out of order";
    }
  }

  static List<Tally> everyKind(String topic) throws Exception {
    return List.of(new Tally("stream", true).stream(topic, "a"), new Tally("queue", false).queue(topic),
        new Tally("alone", true).checkpoint(topic, false), new Tally("group", false).checkpoint(topic, true));
  }

  /** It does not scale by itself. */
  static String create(String local, int segments) throws Exception {
    String topic = "topic://public/default/" + local;
    topics.createScalableTopic(topic, segments, Map.of("check", local));
    topics.setAutoScalePolicy(topic, AutoScalePolicyOverride.builder().enabled(false).build());
    return topic;
  }

  static void finish(Traffic traffic, List<Tally> tallies) throws Exception {
    traffic.flow();
    int total = traffic.stop();
    for (Tally tally : tallies) tally.finish(total, false);
  }

  static void plainTopic() throws Exception {
    var tallies = everyKind("plain");
    finish(new Traffic("plain"), tallies);
  }

  static void migration() throws Exception {
    String topic = "persistent://public/default/migrated";
    admin.topics().createPartitionedTopic(topic, 2);
    var tallies = everyKind(topic);
    var traffic = new Traffic(topic);
    traffic.flow();
    try (var classic = org.apache.pulsar.client.api.PulsarClient.builder().serviceUrl(serviceUrl).build()) {
      var producer = classic.newProducer().topic(topic).create();
      refused("Classic Pulsar clients are connected", () -> topics.migrateToScalable(topic, false));
      producer.close();
      topics.migrateToScalable(topic, false);
      refused("v5 client", () -> classic.newProducer().topic(topic).create());
    }
    expect(topics.getMetadata("topic://public/default/migrated").getSegments().get(0L).getLegacyTopicName(), topic + "-partition-0");
    finish(traffic, tallies);
  }

  /** Consumers that start after the conversion look up the former partitions by their classic names. */
  static void lateConsumersAfterMigration() throws Exception {
    String topic = "persistent://public/default/converted";
    admin.topics().createPartitionedTopic(topic, 2);
    admin.topics().createSubscription(topic, "keep", org.apache.pulsar.client.api.MessageId.earliest);
    var tallies = new ArrayList<>(List.of(new Tally("queue", false).queue(topic)));
    var traffic = new Traffic(topic);
    traffic.flow();
    topics.migrateToScalable(topic, false);
    traffic.flow();
    tallies.add(new Tally("alone", true).checkpoint(topic, false));
    tallies.add(new Tally("group", false).checkpoint("topic://public/default/converted", true));
    tallies.add(new Tally("stream", true).stream(topic, "a"));
    finish(traffic, tallies);
  }

  static void splitsAndMerges() throws Exception {
    String topic = create("orders", 1);
    var tallies = everyKind(topic);
    tallies.get(0).stream(topic, "b");
    tallies.get(0).redeliveriesPerSegmentMax = 2; // One for each consumer.
    var traffic = new Traffic(topic);
    for (Step change : List.<Step>of(() -> topics.splitSegment(topic, 0), () -> topics.splitSegment(topic, 1), () -> topics.mergeSegments(topic, 4, 2),
        () -> topics.rebucketSegment(topic, 3, 8), () -> topics.mergeSegments(topic, 6, 5))) {
      traffic.flow();
      change.run();
    }
    var stats = topics.getStats(topic);
    expect(stats.getLayout().getEpoch(), 5L);
    expect(stats.getSubscriptions().get("queue").getType(), ScalableSubscriptionType.QUEUE);
    finish(traffic, tallies);
    expect(tallies.get(0).readers, Set.of("a", "b"));
  }

  /** A seek by the admin client has the effect of a lost acknowledgement: the client discards what is delivered again. */
  static void lostAcknowledgement() throws Exception {
    String topic = create("lost", 1);
    var tally = new Tally("stream", true).stream(topic, "a");
    try (var producer = client.newProducer(Schema.string()).topic(topic).create()) {
      producer.newMessage().key("a").value("a:0").send();
      until("the message is acknowledged", () -> topics.getStats(topic).getSubscriptions().get("stream").getMsgBacklog() == 0);
      topics.seekSubscription(topic, "stream", 1);
      topics.splitSegment(topic, 0);
      producer.newMessage().key("a").value("a:1").send();
    }
    tally.finish(2, true);
  }

  static void lateAcknowledgement() throws Exception {
    String topic = create("late", 1);
    try (var consumer = client.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("s").subscribe();
        var producer = client.newProducer(Schema.string()).topic(topic).create()) {
      producer.newMessage().key("a").value("parent").send();
      Message<String> first = consumer.receive(WAIT);
      topics.splitSegment(topic, 0);
      producer.newMessage().key("a").value("child").send();
      // The broker withholds the parent after 5 seconds.
      expect(consumer.receive(Duration.ofSeconds(8)), null);
      consumer.acknowledgeCumulative(first.id());
      expect(List.of(first.value(), consumer.receive(WAIT).value()), List.of("parent", "child"));
    }
  }

  enum Slow { COMMIT, ABORT, ACKNOWLEDGEMENT }

  /** One step of a transaction comes after the 5 seconds in which the broker expects an acknowledgement on a sealed segment. */
  static void slowTransaction(Slow slow) throws Exception {
    String topic = create("slow-" + slow, 1);
    try (var own = transactionalClient();
        var consumer = own.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("s").subscribe();
        var producer = own.newProducer(Schema.string()).topic(topic).create()) {
      producer.newMessage().key("a").value("parent").send();
      Message<String> first = consumer.receive(WAIT);
      Transaction transaction = own.newTransaction();
      if (slow != Slow.ACKNOWLEDGEMENT) consumer.acknowledgeCumulative(first.id(), transaction);
      topics.splitSegment(topic, 0);
      producer.newMessage().key("a").value("child").send();
      expect(consumer.receive(Duration.ofSeconds(8)), null);
      if (slow == Slow.ACKNOWLEDGEMENT) {
        consumer.acknowledgeCumulative(first.id(), transaction);
        // The client closes the withheld parent now, and must not get it back before the transaction ends.
        expect(consumer.receive(Duration.ofSeconds(3)), null);
      }
      if (slow == Slow.ABORT) {
        transaction.abort();
        Message<String> again = consumer.receive(WAIT);
        expect(again == null ? null : again.value(), "parent");
        consumer.acknowledgeCumulative(again.id());
      } else transaction.commit();
      Message<String> next = consumer.receive(WAIT);
      expect(next == null ? null : next.value(), "child");
    }
  }

  static void entryBuckets() throws Exception {
    String topic = create("buckets", 1);
    admin.topicPolicies().setDeduplicationStatus("persistent://public/default/buckets", true);
    var tally = new Tally("stream", true).stream(topic, "a");
    var traffic = new Traffic(topic);
    for (String name : List.of("b", "c")) {
      traffic.flow();
      tally.stream(topic, name);
      until(name + " gets a bucket", () -> tally.readers.contains(name));
    }
    finish(traffic, List.of(tally));
  }

  static PulsarClient transactionalClient() throws Exception {
    return PulsarClient.builder().serviceUrl(serviceUrl).transactionPolicy(TransactionPolicy.builder().timeout(WAIT).build()).build();
  }

  static void transactions() throws Exception {
    String topic = create("payments", 1);
    try (var own = transactionalClient()) {
      var producer = own.newProducer(Schema.string()).topic(topic).create();
      var consumer = own.newStreamConsumer(Schema.string()).topic(topic).subscriptionName("s").subscribe();
      Transaction kept = own.newTransaction(), dropped = own.newTransaction();
      producer.newMessage().key("k").value("first").transaction(kept).send();
      producer.newMessage().key("k").value("aborted").transaction(dropped).send();
      topics.splitSegment(topic, 0);
      // The client fails a transaction whose send meets a sealed segment. After this send it has the new layout.
      producer.newMessage().key("k").value("second").send();
      producer.newMessage().key("k").value("third").transaction(kept).send();
      kept.commit();
      dropped.abort();
      for (String value : List.of("first", "second", "third")) {
        var message = consumer.receive(WAIT);
        expect(message == null ? null : message.value(), value);
        // The client also acknowledges on the parent while it closes that consumer, so only the first uses a transaction.
        Transaction acknowledging = value.equals("first") ? own.newTransaction() : null;
        if (acknowledging == null) consumer.acknowledgeCumulative(message.id());
        else {
          consumer.acknowledgeCumulative(message.id(), acknowledging);
          acknowledging.commit();
        }
      }
      until("no backlog", () -> topics.getStats(topic).getSubscriptions().get("s").getMsgBacklog() == 0);
    }
  }

  static void namespaceWatch() throws Exception {
    try (var consumer = client.newQueueConsumer(Schema.string()).namespace("public/default", Map.of("check", "watched")).subscriptionName("s").subscriptionInitialPosition(EARLIEST).subscribe()) {
      for (String topic : List.of("topic://public/default/automatic", create("watched", 2)))
        try (var producer = client.newProducer(Schema.string()).topic(topic).create()) { producer.newMessage().value(topic).send(); }
      expect(consumer.receive(WAIT).value(), "topic://public/default/watched");
    }
    expect(topics.getMetadata("topic://public/default/automatic").getSegments().size(), 1);
  }

  static void adminRoutes() throws Exception {
    String topic = create("managed", 2);
    refused("already exists", () -> topics.createScalableTopic(topic, 1));
    expect(topics.listScalableTopicsByProperties("public/default", Map.of("check", "managed")), List.of(topic));
    var metadata = topics.getMetadata(topic);
    expect(List.of(metadata.getNextSegmentId(), metadata.getProperties(), metadata.getAutoScalePolicy().getEnabled()), List.of(2L, Map.of("check", "managed"), false));
    expect(List.of(metadata.getSegments().get(1L).getHashRange().getStart(), metadata.getSegments().get(1L).getEntryBucketSplits()), List.of(32768, List.of(32768)));
    topics.grantPermission(topic, "reader", Set.of(AuthAction.consume));
    expect(topics.getPermissions(topic), Map.of("reader", Set.of(AuthAction.consume)));
    topics.revokePermissions(topic, "reader");
    topics.createSubscription(topic, "s", ScalableSubscriptionType.STREAM);
    Callable<Long> backlog = () -> topics.getStats(topic).getSubscriptions().get("s").getMsgBacklog();
    try (var producer = client.newProducer(Schema.string()).topic(topic).producerName("p").create()) {
      producer.newMessage().key("a").value("x").send();
      expect(topics.getStats(topic).getProducers().get(0).getProducerName(), "p");
      var segment = topics.getSegmentStats("segment://public/default/managed/0000-7fff-0");
      expect(List.of(segment.getProducers().size(), segment.getSubscriptions().get("s").getMsgBacklog(), segment.getTerminated()), List.of(1, 1L, false));
    }
    expect(backlog.call(), 1L);
    topics.seekSubscription(topic, "s", System.currentTimeMillis() + 60_000);
    expect(backlog.call(), 0L);
    topics.clearBacklog(topic, "s");
    topics.deleteSubscription(topic, "s");
    expect(topics.getStats(topic).getSubscriptions(), Map.of());
    topics.removeAutoScalePolicy(topic);
    expect(topics.getAutoScalePolicy(topic), null);
    topics.deleteScalableTopic(topic);
    refused("not found", () -> topics.getMetadata(topic));
  }

  /** Publishes at the rate in `folder/rate`. At 0 it stops, and expects as many other messages as `folder/others` says. */
  static void soak(Path folder) throws Exception {
    String topic = "topic://public/default/soak";
    var tallies = List.of(new Tally("stream", true).stream(topic, "a"), new Tally("queue", false).queue(topic));
    var traffic = new Traffic(topic);
    System.out.println("STARTED");
    for (int rate; (rate = Integer.parseInt(Files.readString(folder.resolve("rate")))) > 0; Thread.sleep(100)) traffic.perSecond = rate;
    int sent = traffic.stop();
    System.out.println("SENT " + sent);
    for (Tally tally : tallies) {
      tally.mayStoreTwice = true;
      tally.finish(sent + Integer.parseInt(Files.readString(folder.resolve("others"))), true);
      System.out.println("ok " + tally);
    }
  }

  static Map<String, Step> checks() {
    Map<String, Step> checks = new HashMap<>();
    checks.put("every kind of consumer on a plain topic", Scalable::plainTopic);
    checks.put("a partitioned topic migrates under traffic", Scalable::migration);
    checks.put("consumers start at the beginning of a converted topic", Scalable::lateConsumersAfterMigration);
    checks.put("splits and merges under traffic", Scalable::splitsAndMerges);
    checks.put("a stream consumer recovers from a lost acknowledgement", Scalable::lostAcknowledgement);
    checks.put("a stream consumer that acknowledges late gets no duplicates", Scalable::lateAcknowledgement);
    checks.put("stream consumers share a segment by its buckets", Scalable::entryBuckets);
    checks.put("transactions end after their segment is sealed", Scalable::transactions);
    checks.put("a namespace consumer, and automatic creation", Scalable::namespaceWatch);
    checks.put("the admin client", Scalable::adminRoutes);
    for (Slow slow : Slow.values()) checks.put("a transaction on a sealed segment with a late " + slow.name().toLowerCase(), () -> slowTransaction(slow));
    return checks;
  }

  static String serviceUrl;

  public static void main(String[] words) throws Exception {
    serviceUrl = words[0];
    client = PulsarClient.builder().serviceUrl(serviceUrl).build();
    admin = PulsarAdmin.builder().serviceHttpUrl(words[1]).build();
    topics = admin.scalableTopics();
    // Only retention keeps messages for a checkpoint consumer.
    if (words.length == 2) admin.namespaces().setRetention("public/default", new RetentionPolicies(60, -1));
    Map<String, Step> checks = words.length > 2 ? Map.of("the Java client's run", () -> soak(Path.of(words[2]))) : checks();
    List<Thread> threads = new ArrayList<>();
    checks.forEach((name, check) -> threads.add(inThread(() -> {
      try {
        check.run();
        System.out.println("ok " + name);
      } catch (Throwable error) {
        System.out.println("FAILED " + name + ": " + error);
        Arrays.stream(error.getStackTrace()).filter(frame -> frame.getClassName().startsWith("Scalable")).forEach(System.out::println);
      }
    })));
    for (Thread thread : threads) thread.join();
    System.exit(0);
  }
}
