import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.pulsar.client.admin.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.client.impl.*;
import org.apache.pulsar.client.impl.transaction.TransactionImpl;
import org.apache.pulsar.common.protocol.Commands;
import org.apache.pulsar.shade.io.netty.channel.nio.NioEventLoopGroup;
import org.apache.pulsar.shade.io.netty.util.HashedWheelTimer;

/** One run of one program on one broker, with its own topic and client. */
class Execution implements AutoCloseable {
  /** This subscription keeps all messages until a `trim` step, because brokers delete consumed ledgers at different times. */
  static final String KEEPER = "keeper";
  /** The longest delay of the client's negative acknowledgements. */
  static final int NACK_DELAY_MS = 400;
  static final int CLOSE_PAUSE_MS = 300;
  static final int HANG_MS = 25_000;
  /** Shared by all clients. A client's own timer ticks every millisecond, which costs more than running its program. */
  static final HashedWheelTimer TIMER = new HashedWheelTimer(10, TimeUnit.MILLISECONDS);
  static final NioEventLoopGroup EVENT_LOOPS = new NioEventLoopGroup(2);

  final Interpreter.Request request;
  private final Topics topics;
  private final String topic;
  private final List<String> partitions;
  private final Messages messages;
  private final PulsarClientImpl client;
  private final Map<String, Receiver> receivers = new TreeMap<>();
  private final Map<String, Transaction> transactions = new HashMap<>();
  private Map<String, List<String>> observation, expected;

  Execution(Interpreter.Request request, PulsarAdmin admin) throws Exception {
    this.request = request;
    topics = admin.topics();
    topic = "persistent://" + Interpreter.NAMESPACE + "/t" + request.id;
    int count = request.program.partitions;
    partitions = count == 0 ? List.of(topic) : IntStream.range(0, count).mapToObj(i -> topic + "-partition-" + i).toList();
    messages = new Messages(topic, request.program.schema);
    if (count == 0) topics.createNonPartitionedTopic(topic);
    else topics.createPartitionedTopic(topic, count);
    topics.createSubscription(topic, KEEPER, MessageId.earliest);
    var builder = (ClientBuilderImpl) PulsarClient.builder().serviceUrl(request.serviceUrl).clock(messages.clock).ioThreads(1).listenerThreads(1)
        .statsInterval(0, TimeUnit.SECONDS).startingBackoffInterval(60, TimeUnit.MILLISECONDS).maxBackoffInterval(500, TimeUnit.MILLISECONDS)
        .enableTransaction(request.program.steps.stream().anyMatch(step -> step.transaction != null));
    client = PulsarClientImpl.builder().conf(builder.getClientConfigurationData()).timer(TIMER).eventLoopGroup(EVENT_LOOPS).build();
  }

  List<Map<String, List<String>>> run() throws Exception {
    var observations = new ArrayList<Map<String, List<String>>>();
    for (var step : request.program.steps) {
      expected = observations.size() < request.expected.size() ? request.expected.get(observations.size()) : null;
      observations.add(observation = new TreeMap<>());
      try {
        attempt(step);
        settle(step);
      } catch (TimeoutException hang) {
        observation.put("hang", List.of(Objects.toString(hang.getMessage(), "no response")));
        break;
      }
      for (var receiver : receivers.values()) receiver.report(observation, step.op.equals("finish"));
      if (!request.isReference && !observation.equals(expected)) break;
    }
    return observations;
  }

  private void attempt(Step step) throws Exception {
    try {
      var result = perform(step);
      if (result != null) observation.put("result", List.of(result.toString()));
    } catch (PulsarClientException | PulsarAdminException | ExecutionException error) {
      if (describe(error).equals("TimeoutException")) throw new TimeoutException();
      observation.put("error", List.of(describe(error)));
    }
  }

  private static String describe(Throwable error) {
    if (error instanceof ExecutionException) return describe(error.getCause());
    return error instanceof PulsarAdminException refusal ? "HTTP " + refusal.getStatusCode() : error.getClass().getSimpleName();
  }

  /** Returns the step's result, if it has one. */
  private Object perform(Step step) throws Exception {
    switch (step.op) {
      case "publish" -> publish(step);
      case "subscribe", "read" -> {
        if (!receivers.containsKey(step.name)) open(step);
      }
      case "scan" -> { return scan(step); }
      case "tableView" -> { return tableView(); }
      case "commit", "abort" -> {
        var transaction = transactions.remove(step.transaction);
        if (transaction != null) await(step.op.equals("commit") ? transaction.commit() : transaction.abort());
      }
      case "compact" -> { return compact(); }
      case "unload" -> unload();
      case "trim" -> { return trim(step); }
      case "disconnect" -> disconnect();
      case "finish" -> {}
      case "createSubscription" -> {
        for (var partition : partitions) {
          boolean isTarget = messages.at(step.to) == null || partition.equals(partitionAt(step.to));
          topics.createSubscription(partition, step.name, isTarget ? messages.idAt(step.to) : MessageId.earliest);
        }
      }
      case "backlog", "skip", "clearBacklog", "resetCursor", "expire", "expireOlder" -> { return administer(step); }
      default -> { return receivers.containsKey(step.name) ? perform(step, receivers.get(step.name)) : null; }
    }
    return null;
  }

  private Object perform(Step step, Receiver receiver) throws Exception {
    switch (step.op) {
      case "ack" -> {
        var labels = receiver.acknowledge(step, transaction(step));
        if (!labels.isEmpty()) observation.put("acknowledged", labels);
      }
      case "nack" -> receiver.negativelyAcknowledge(step);
      case "redeliver" -> receiver.redeliver();
      case "seek" -> receiver.seek(step);
      case "lastMessageId" -> { return receiver.lastMessageIds(); }
      case "hasMessageAvailable" -> { return receiver.hasMessageAvailable(); }
      case "close" -> closeReceiver(step.name);
      case "unsubscribe" -> {
        receiver.unsubscribe();
        receivers.remove(step.name);
      }
      case "reopen" -> {
        closeReceiver(step.name);
        open(receiver.options);
      }
      case "handOver" -> {
        open(receiver.options);
        receiver.close();
      }
      default -> throw new IllegalArgumentException("unknown step " + step.op);
    }
    return null;
  }

  /** Pulsar can stall or deliver twice after consumers close in quick succession, so only Daybook is given that race. */
  private void closeReceiver(String name) throws Exception {
    receivers.remove(name).close(request.isReference ? CLOSE_PAUSE_MS : 0);
  }

  private void publish(Step step) throws Exception {
    var transaction = (TransactionImpl) transaction(step);
    // Otherwise the client queues the first messages later, after the clock has moved and the batch was flushed.
    if (transaction != null) for (var partition : partitions) await(transaction.registerProducedTopic(partition));
    messages.publish(client, step, transaction);
  }

  /** Returns the backlog in entries. */
  private Object administer(Step step) throws Exception {
    switch (step.op) {
      case "skip" -> topics.skipMessages(partitions.get(0), step.name, step.count);
      case "clearBacklog" -> topics.skipAllMessages(topic, step.name);
      case "resetCursor" -> {
        if (receivers.containsKey(step.name)) receivers.get(step.name).forget();
        if (step.byTime) topics.resetCursor(topic, step.name, messages.timeAt(step.to));
        else topics.resetCursor(partitionAt(step.to), step.name, messages.idAt(step.to));
        return null;
      }
      case "expire", "expireOlder" -> expire(step);
      default -> {}
    }
    return stable(() -> {
      long backlog = 0;
      for (var partition : partitions) {
        var subscription = topics.getStats(partition, true).getSubscriptions().get(step.name);
        if (subscription != null) backlog += subscription.getMsgBacklog();
      }
      return backlog;
    });
  }

  private void expire(Step step) throws Exception {
    for (var partition : step.op.equals("expire") ? List.of(partitionAt(step.to)) : partitions) {
      try {
        if (step.op.equals("expire")) topics.expireMessages(partition, step.name, messages.idAt(step.to), false);
        else topics.expireMessages(partition, step.name, step.seconds);
      } catch (PulsarAdminException.ConflictException nothingToExpire) {
        // Pulsar also declines when it estimates that a subscription has almost caught up. The backlog shows the effect.
      }
    }
  }

  private String partitionAt(String position) {
    return messages.at(position) == null ? partitions.get(0) : messages.topicAt(position);
  }

  private void open(Step options) throws Exception {
    receivers.put(options.name, new Receiver(client, topic, messages, options));
  }

  private Transaction transaction(Step step) throws Exception {
    if (step.transaction != null && !transactions.containsKey(step.transaction)) {
      transactions.put(step.transaction, await(client.newTransaction().withTransactionTimeout(10, TimeUnit.MINUTES).build()));
    }
    return transactions.get(step.transaction);
  }

  private Object scan(Step step) throws Exception {
    var receiver = new Receiver(client, topic, messages, step);
    try {
      if (step.seek != null) receiver.seek(step.seek);
      return receiver.scan(this) ? null : "stalled";
    } finally {
      receiver.report(observation, true);
      receiver.close();
    }
  }

  private Object tableView() throws Exception {
    var creation = client.newTableViewBuilder(messages.readerSchema()).topic(topic).createAsync();
    try (var view = creation.get(request.patienceMs, TimeUnit.MILLISECONDS)) {
      return view.entrySet().stream().map(entry -> entry.getKey() + "=" + Messages.textOf(entry.getValue()).replaceAll("value of (\\d+).*", "$1"))
          .sorted().collect(Collectors.joining(" ", "{", "}"));
    } catch (TimeoutException stall) {
      return "stalled";
    }
  }

  /** Leaves out partitions without new messages: Pulsar would move their compaction horizon back to the last live key. */
  private Object compact() throws Exception {
    var changed = messages.takeChangedPartitions();
    for (var partition : changed) topics.triggerCompaction(partition);
    for (var partition : changed) {
      if (!eventually(HANG_MS, () -> topics.compactionStatus(partition).status != LongRunningProcessStatus.Status.RUNNING)) throw new TimeoutException();
      if (topics.compactionStatus(partition).status != LongRunningProcessStatus.Status.SUCCESS) return "failed";
    }
    return null;
  }

  /** Loading the topic again starts a new ledger. */
  private void unload() throws Exception {
    for (var partition : partitions) topics.unload(partition);
    for (var partition : partitions) topics.getInternalStats(partition);
  }

  /** Deletes the ledgers that no subscription of the program needs, and returns the number of entries left. */
  private Object trim(Step step) throws Exception {
    unload();
    // Readers must have reconnected and read on, or they would race with the deletion.
    settle(step);
    for (var partition : partitions) topics.resetCursor(partition, KEEPER, MessageId.latest);
    var entries = stable(() -> {
      long count = 0;
      for (var partition : partitions) {
        topics.trimTopic(partition);
        count += topics.getInternalStats(partition).numberOfEntries;
      }
      return count;
    });
    for (var partition : partitions) topics.resetCursor(partition, KEEPER, MessageId.earliest);
    return entries;
  }

  private void disconnect() throws Exception {
    for (var connection : client.getCnxPool().getConnections()) await(connection).ctx().close().await(HANG_MS);
    Thread.sleep(request.quietMs);
  }

  /** Reads a value that a broker updates in the background: the expected one as soon as it appears, or else the last one. */
  private Object stable(Callable<Object> read) throws Exception {
    var wanted = expected == null ? null : expected.get("result");
    if (wanted != null && eventually(request.patienceMs, () -> wanted.contains(read.call().toString()))) return wanted.get(0);
    for (Object last = read.call(), next; ; last = next) {
      Thread.sleep(request.quietMs);
      if ((next = read.call()).equals(last)) return next;
    }
  }

  /**
   * Waits for the deliveries that a step causes: patiently for as many as the other broker made, and then for a short silence.
   * So a slow broker is not mistaken for one that loses messages, and a late surplus message appears in the next step.
   */
  private void settle(Step step) throws Exception {
    if (receivers.isEmpty()) return;
    synchronize();
    if (expected != null) eventually(request.patienceMs, this::hasExpectedCounts);
    if (request.isReference && step.op.equals("nack")) Thread.sleep(NACK_DELAY_MS);
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
    for (int count = poll(), before = -1; count != before && System.nanoTime() < deadline; ) {
      before = count;
      if (request.isReference && transactions.isEmpty()) eventually(request.patienceMs, this::isPulsarIdle);
      long start = System.nanoTime();
      if (request.isReference || count > 0) synchronize();
      // The silence grows with the load, which the round trip measures.
      long quietMs = (step.op.equals("finish") ? 3 : 1) * request.quietMs + 2 * TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
      int known = count;
      eventually(quietMs, () -> poll() != known);
      count = poll();
    }
  }

  /** Whether each receiver's cursor waits at the end of the topic. An open transaction holds cursors back. */
  private boolean isPulsarIdle() throws Exception {
    poll();
    for (var partition : partitions) {
      var cursors = topics.getInternalStats(partition).cursors;
      for (var receiver : receivers.values()) {
        var cursor = cursors.get(receiver.subscription());
        if (cursor != null && !cursor.waitingReadOp) return false;
      }
    }
    return true;
  }

  /** Returns when each receiver has noticed a disconnection, if there was one, and is connected. */
  private void synchronize() throws Exception {
    roundTrip();
    if (isConnected()) return;
    if (!eventually(HANG_MS, this::isConnected)) throw new TimeoutException("a receiver does not reconnect");
    roundTrip();
  }

  private boolean isConnected() {
    return receivers.values().stream().allMatch(Receiver::isConnected);
  }

  /** A request without effect on each connection: the broker has then read all earlier commands, and the client all earlier deliveries. */
  private void roundTrip() throws Exception {
    for (var connection : client.getCnxPool().getConnections()) {
      long id = client.newRequestId();
      await(connection.thenCompose(open -> open.newLookup(Commands.newPartitionMetadataRequest(topic, id, false), id)).exceptionally(error -> null));
    }
    await(CompletableFuture.runAsync(() -> {}, client.getInternalExecutorService()));
  }

  private int poll() throws Exception {
    int count = 0;
    for (var receiver : receivers.values()) count += receiver.poll();
    return count;
  }

  private boolean hasExpectedCounts() throws Exception {
    boolean hasAll = true;
    for (var receiver : receivers.values()) {
      int count = expected.entrySet().stream().filter(list -> list.getKey().split(" ")[0].equals(receiver.options.name))
          .mapToInt(list -> list.getValue().size()).sum();
      hasAll &= receiver.poll() >= count;
    }
    return hasAll;
  }

  private static boolean eventually(long limitMs, Callable<Boolean> condition) throws Exception {
    long start = System.nanoTime();
    while (!condition.call()) {
      long waitedMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
      if (waitedMs >= limitMs) return false;
      Thread.sleep(Math.min(limitMs - waitedMs, Math.min(250, 10 + waitedMs / 2)));
    }
    return true;
  }

  static <T> T await(CompletableFuture<T> future) throws Exception {
    return future.get(HANG_MS, TimeUnit.MILLISECONDS);
  }

  public void close() throws Exception {
    for (var transaction : transactions.values()) await(transaction.abort().exceptionally(error -> null));
    await(client.closeAsync().exceptionally(error -> null));
    // Deleting would leave tombstones in Pulsar's topic of transaction snapshots, whose compaction then blocks topic loads.
    for (var partition : partitions) await(topics.unloadAsync(partition).exceptionally(error -> null));
  }
}
