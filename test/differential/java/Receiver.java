import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.client.impl.*;
import org.apache.pulsar.common.naming.TopicName;
import org.apache.pulsar.common.util.collections.GrowableArrayBlockingQueue;

/** A reader, or all consumers of one subscription. They are observed together, because a broker may choose among them. */
class Receiver {
  record Delivery(Consumer<Object> consumer, Message<Object> message) {}

  final Step options;
  private final Messages messages;
  private final List<ConsumerBase<Object>> consumers = new ArrayList<>();
  private final TreeMap<Integer, Delivery> unacknowledged = new TreeMap<>();
  private final List<Delivery> arrivals = new ArrayList<>();
  private Reader<Object> reader;

  Receiver(PulsarClient client, String topic, Messages messages, Step options) throws Exception {
    this.options = options;
    this.messages = messages;
    if (options.op.equals("subscribe")) for (int i = 0; i < options.consumers; i++) subscribe(client, topic, i);
    else openReader(client, topic);
  }

  private void subscribe(PulsarClient client, String topic, int index) throws Exception {
    var builder = client.newConsumer(messages.readerSchema()).topic(topic).subscriptionName(options.name)
        .subscriptionType(SubscriptionType.valueOf(options.type))
        .subscriptionMode(options.nonDurable ? SubscriptionMode.NonDurable : SubscriptionMode.Durable)
        .subscriptionInitialPosition(options.latest ? SubscriptionInitialPosition.Latest : SubscriptionInitialPosition.Earliest)
        .readCompacted(options.readCompacted).receiverQueueSize(options.queueSize)
        .enableBatchIndexAcknowledgment(options.batchIndexAcks).isAckReceiptEnabled(options.acks != null)
        .acknowledgmentGroupTime("grouped".equals(options.acks) ? 30 : 0, TimeUnit.MILLISECONDS)
        .negativeAckRedeliveryDelay(1, TimeUnit.MILLISECONDS);
    // Only the consumer that seeks would drop the target of an exclusive seek, and any of them may receive it.
    if (options.inclusive || options.consumers > 1) builder.startMessageIdInclusive();
    if (options.sticky) {
      var range = Range.of(65536 * index / options.consumers, 65536 * (index + 1) / options.consumers - 1);
      builder.keySharedPolicy(KeySharedPolicy.stickyHashRange().ranges(range));
    }
    consumers.add((ConsumerBase<Object>) builder.subscribe());
  }

  private void openReader(PulsarClient client, String topic) throws Exception {
    var builder = client.newReader(messages.readerSchema()).topic(topic).startMessageId(messages.idAt(options.start))
        .readCompacted(options.readCompacted).receiverQueueSize(options.queueSize);
    if (options.inclusive) builder.startMessageIdInclusive();
    if (options.hashRange != null) builder.keyHashRange(Range.of(options.hashRange[0], options.hashRange[1]));
    reader = builder.create();
    consumers.add(reader instanceof ReaderImpl<Object> single ? single.getConsumer() : ((MultiTopicsReaderImpl<Object>) reader).getMultiTopicsConsumer());
  }

  String subscription() {
    return consumers.get(0).getSubscription();
  }

  boolean isConnected() {
    return consumers.stream().allMatch(Consumer::isConnected);
  }

  /** Returns the number of messages that arrived during this step or wait in the client's queue. */
  int poll() throws Exception {
    if (options.pace == 0) take(Integer.MAX_VALUE);
    return arrivals.size() + queued().size();
  }

  /** The client has no accessor for the messages in its queue. */
  @SuppressWarnings("unchecked")
  private List<Message<?>> queued() throws Exception {
    if (options.pace == 0) return List.of();
    var field = ConsumerBase.class.getDeclaredField("incomingMessages");
    field.setAccessible(true);
    return ((GrowableArrayBlockingQueue<Message<?>>) field.get(consumers.get(0))).toList();
  }

  private void take(int countMax) throws Exception {
    var acks = new ArrayList<CompletableFuture<Void>>();
    for (var consumer : consumers) {
      while (arrivals.size() < countMax) {
        var message = reader != null ? reader.readNext(0, TimeUnit.SECONDS) : consumer.receive(0, TimeUnit.SECONDS);
        if (message == null) break;
        arrivals.add(new Delivery(consumer, message));
        if (options.autoAck) acks.add(consumer.acknowledgeAsync(message));
        else unacknowledged.put(Messages.label(message), new Delivery(consumer, message));
      }
    }
    for (var ack : acks) Execution.await(ack);
  }

  /** Reads for as long as the client says that there is more. Returns false if a promised message does not arrive. */
  boolean scan(Execution execution) throws Exception {
    while (reader.hasMessageAvailable()) {
      var message = reader.readNext(execution.request.patienceMs, TimeUnit.MILLISECONDS);
      if (message == null) return false;
      arrivals.add(new Delivery(consumers.get(0), message));
    }
    return true;
  }

  /** Ends a step: adds its arrivals to `observation`, in one list for each sequence whose order is guaranteed. */
  void report(Map<String, List<String>> observation, boolean takesAll) throws Exception {
    if (options.pace > 0) take(takesAll ? Integer.MAX_VALUE : options.pace);
    if (!queued().isEmpty()) observation.put(options.name + " queued", queued().stream().map(messages::describe).toList());
    arrivals.sort(Comparator.comparing(arrival -> isOrdered(arrival) ? -1 : Messages.label(arrival.message)));
    for (var arrival : arrivals) observation.computeIfAbsent(sequenceOf(arrival), key -> new ArrayList<>()).add(messages.describe(arrival.message));
    arrivals.clear();
  }

  private boolean isOrdered(Delivery delivery) {
    return options.type.equals("Key_Shared") ? messages.routingKey(delivery.message) != null : !options.type.equals("Shared");
  }

  private String sequenceOf(Delivery delivery) {
    var sequence = options.name + (partitionOf(delivery) < 0 ? "" : " partition " + partitionOf(delivery));
    if (!options.type.equals("Key_Shared") || !isOrdered(delivery)) return sequence;
    return sequence + (options.sticky ? " consumer " + consumers.indexOf(delivery.consumer) : "") + " key " + messages.routingKey(delivery.message);
  }

  private static int partitionOf(Delivery delivery) {
    return TopicName.getPartitionIndex(delivery.message.getTopicName());
  }

  private List<Delivery> select(Step step) {
    var all = List.copyOf(unacknowledged.values());
    int index = step.index % Math.max(1, all.size());
    return IntStream.range(0, all.size()).filter(i -> switch (step.pick) {
      case "one" -> i == index;
      case "allBut" -> i != index;
      case "upTo" -> i <= index;
      case "from" -> i >= index;
      case "alternate" -> i % 2 == index % 2;
      default -> true;
    }).mapToObj(all::get).toList();
  }

  /** Returns the labels that the acknowledgement covers. */
  List<String> acknowledge(Step step, Transaction transaction) throws Exception {
    var selected = select(step);
    if (selected.isEmpty()) return List.of();
    var acks = new ArrayList<CompletableFuture<Void>>();
    if (step.how.equals("cumulative")) {
      var last = selected.get(selected.size() - 1);
      var id = last.message.getMessageId();
      acks.add(last.consumer.acknowledgeCumulativeAsync(id, transaction));
      selected = unacknowledged.values().stream().filter(one -> partitionOf(one) == partitionOf(last) && one.message.getMessageId().compareTo(id) <= 0).toList();
    } else if (step.how.equals("list")) {
      for (var consumer : consumers) {
        var ids = selected.stream().filter(one -> one.consumer == consumer).map(one -> one.message.getMessageId()).toList();
        // If the list completes no batch, the client sends nothing and waits for a receipt forever.
        if (!ids.isEmpty()) acks.add(consumer.acknowledgeAsync(ids).copy().completeOnTimeout(null, 2, TimeUnit.SECONDS));
      }
    } else {
      for (var one : selected) acks.add(one.consumer.acknowledgeAsync(one.message.getMessageId(), transaction));
    }
    for (var one : selected) unacknowledged.remove(Messages.label(one.message));
    for (var ack : acks) Execution.await(ack);
    return selected.stream().map(one -> "" + Messages.label(one.message)).toList();
  }

  /** The client redelivers whole entries, so one message of each is enough. More could straddle two runs of its timer. */
  void negativelyAcknowledge(Step step) {
    var entries = new HashSet<String>();
    for (var one : select(step)) if (entries.add(Messages.entry((MessageIdAdv) one.message.getMessageId()))) one.consumer.negativeAcknowledge(one.message);
  }

  /** With several consumers, a message could move to one that has yet to ask, and be redelivered twice. So only one may ask. */
  void redeliver() {
    if (consumers.size() == 1 || options.sticky) consumers.forEach(Consumer::redeliverUnacknowledgedMessages);
  }

  void seek(Step target) throws Exception {
    forget();
    var consumer = consumers.get(0);
    var id = messages.idAt(target.to);
    if (target.byTime) consumer.seek(messages.timeAt(target.to));
    else if (consumer instanceof ConsumerImpl || messages.at(target.to) == null) consumer.seek(id);
    else consumer.seek(TopicMessageId.create(messages.topicAt(target.to), id));
  }

  /** Drops the messages received before the subscription moved. */
  void forget() {
    unacknowledged.clear();
  }

  String lastMessageIds() throws Exception {
    return consumers.get(0).getLastMessageIds().stream().sorted(Comparator.comparing(TopicMessageId::getOwnerTopic))
        .map(id -> messages.describe((MessageIdAdv) id, TopicName.getPartitionIndex(id.getOwnerTopic()))).collect(Collectors.joining(" "));
  }

  boolean hasMessageAvailable() throws Exception {
    return reader.hasMessageAvailable();
  }

  void unsubscribe() throws Exception {
    consumers.get(0).unsubscribe();
  }

  void close() throws Exception {
    close(0);
  }

  /** Pauses between consumers. */
  void close(long pauseMs) throws Exception {
    for (var consumer : consumers) {
      if (consumer != consumers.get(0)) Thread.sleep(pauseMs);
      consumer.close();
    }
  }
}
