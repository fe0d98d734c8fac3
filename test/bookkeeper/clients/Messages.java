import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.BitSet;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pulsar.client.api.*;

/** Messages URL produce|verify COUNT: publishes numbered messages, or checks that a subscription receives them all. */
public class Messages {
  static final int PER_SECOND = 5000;

  static boolean produce(PulsarClient client, int count) throws Exception {
    var producer = client.newProducer(Schema.STRING).topic("numbers").sendTimeout(0, SECONDS).blockIfQueueFull(true)
        .maxPendingMessages(5000).batchingMaxMessages(20).create();
    var acknowledged = new AtomicInteger();
    for (int number = 0; number < count; number++) {
      producer.sendAsync(number + " ".repeat(100)).thenRun(acknowledged::incrementAndGet);
      if (number % (PER_SECOND / 50) == 0) Thread.sleep(20);
    }
    for (int i = 0; i < 1200 && acknowledged.get() < count; i++) Thread.sleep(100);
    System.out.printf("%d of %d acknowledged%n", acknowledged.get(), count);
    return acknowledged.get() == count;
  }

  static boolean verify(Consumer<String> consumer, int count) throws Exception {
    var seen = new BitSet();
    int received = 0, repeated = 0, misplaced = 0;
    for (Message<String> message; received < count && (message = consumer.receive(60, SECONDS)) != null; ) {
      int number = Integer.parseInt(message.getValue().trim());
      if (seen.get(number)) repeated++;
      else if (number != received++) misplaced++;
      seen.set(number);
    }
    System.out.printf("%d of %d received, %d repeated, %d out of order%n", received, count, repeated, misplaced);
    return received == count;
  }

  public static void main(String[] args) throws Exception {
    var client = PulsarClient.builder().serviceUrl(args[0]).maxBackoffInterval(2, SECONDS).operationTimeout(120, SECONDS).build();
    var consumer = client.newConsumer(Schema.STRING).topic("numbers").subscriptionName("all").subscribe();
    int count = Integer.parseInt(args[2]);
    System.exit((args[1].equals("produce") ? produce(client, count) : verify(consumer, count)) ? 0 : 1);
  }
}
