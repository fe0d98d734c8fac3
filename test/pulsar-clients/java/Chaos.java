import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;

/** Publishes numbered messages. Each subscription must see every number of a key in order, allowing for redeliveries. */
public class Chaos {
  static final int KEYS = 16;

  static class Tally {
    final int[] next = new int[KEYS];
    volatile int received, repeated, gaps;

    synchronized void take(Consumer<Integer> consumer, Message<Integer> message) {
      int key = message.getValue() % KEYS, number = message.getValue() / KEYS;
      if (number < next[key]) repeated++;
      else {
        if (number > next[key]) gaps++;
        next[key] = number + 1;
        received++;
      }
      consumer.acknowledgeAsync(message);
    }
  }

  public static void main(String[] args) throws Exception {
    var client = PulsarClient.builder().serviceUrl(args[0]).maxBackoffInterval(2, SECONDS).build();
    var tallies = Map.of(SubscriptionType.Failover, new Tally(), SubscriptionType.Key_Shared, new Tally());
    for (var type : tallies.keySet())
      for (int i = 0; i < 2; i++)
        client.newConsumer(Schema.INT32).topic("chaos").subscriptionName(type.name()).subscriptionType(type)
            .messageListener(tallies.get(type)::take).subscribe();
    var producer = client.newProducer(Schema.INT32).topic("chaos").sendTimeout(0, SECONDS).blockIfQueueFull(true)
        .batcherBuilder(BatcherBuilder.KEY_BASED).compressionType(CompressionType.LZ4).create();
    System.out.println("STARTED");
    var sends = new ArrayList<CompletableFuture<MessageId>>();
    for (long end = System.nanoTime() + SECONDS.toNanos(Long.parseLong(args[1])); System.nanoTime() < end; Thread.sleep(200))
      for (int i = 0; i < 2 * KEYS; i++) sends.add(producer.newMessage().key("k" + i % KEYS).value(sends.size()).sendAsync());
    for (var send : sends) send.get(120, SECONDS);
    boolean isRight = true;
    for (var type : tallies.keySet()) {
      var tally = tallies.get(type);
      for (int i = 0; i < 60 && tally.received < sends.size(); i++) Thread.sleep(1000);
      System.out.printf("%s: %d of %d received, %d repeated, %d gaps%n", type, tally.received, sends.size(), tally.repeated, tally.gaps);
      isRight &= tally.received == sends.size() && tally.gaps == 0;
    }
    System.exit(isRight ? 0 : 1);
  }
}
