import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * The client of sections/java.ts. Reads one command per line and answers each with a line of JSON. A failure ends the process.
 *
 * <pre>
 * NAME pulsar SERVICE_URL [HTTP_URL [CERTIFICATE_FILE TOKEN]]
 * NAME kafka SERVERS IS_FLUSHED
 * NAME open TOPICS IS_BATCHED
 * NAME subscribe
 * NAME publish BYTES IN_FLIGHT SECONDS COUNT    until either limit; IN_FLIGHT is per topic
 * NAME pace BYTES RATE SECONDS
 * NAME consume COUNT
 * NAME clear
 * </pre>
 */
public final class Load {
  static final int WAIT_SECONDS = 120;
  private static int topicsCount;

  private final Target target;
  private List<String> topics;
  private List<Target.Sender> senders;
  private volatile Throwable failure;

  private Load(Target target) {
    this.target = target;
  }

  private static byte[] payload(int bytes) {
    byte[] payload = new byte[bytes];
    new Random().nextBytes(payload);
    return payload;
  }

  private static String result(long count, long nanos) {
    return "{\"count\":" + count + ",\"ms\":" + nanos / 1e6 + "}";
  }

  private void await(Semaphore receipts, int count) throws Exception {
    if (!receipts.tryAcquire(count) && !receipts.tryAcquire(count, WAIT_SECONDS, TimeUnit.SECONDS)) {
      throw new IllegalStateException("no receipt for " + WAIT_SECONDS + " s", failure);
    }
    if (failure != null) throw new IllegalStateException("a send failed", failure);
  }

  private void open(int count, boolean isBatched) throws Exception {
    topics = IntStream.range(0, count).mapToObj(index -> "java-" + topicsCount++).toList();
    senders = target.open(topics, isBatched);
    // The first message waits for its topic to be ready.
    publish(1, 1, WAIT_SECONDS, count);
  }

  /** One application thread sends a message whenever a topic has room for it. */
  private String publish(int bytes, int inFlight, double seconds, long countMax) throws Exception {
    record Lane(Target.Sender sender, Consumer<Throwable> done) {}
    byte[] payload = payload(bytes);
    int window = inFlight * senders.size();
    var room = new Semaphore(window);
    // A single topic needs no queue, which would slow the client at a million messages per second.
    Queue<Integer> ready = senders.size() == 1 ? null : new ConcurrentLinkedQueue<>();
    Lane[] lanes = new Lane[senders.size()];
    Arrays.setAll(lanes, index -> new Lane(senders.get(index), error -> {
      if (error != null) failure = error;
      if (ready != null) ready.add(index);
      room.release();
    }));
    if (ready != null) for (int slot = 0; slot < window; slot++) ready.add(slot % lanes.length);
    long start = System.nanoTime();
    long end = start + (long) (seconds * 1e9);
    long sent = 0;
    while (sent < countMax && System.nanoTime() < end) {
      await(room, 1);
      Lane lane = lanes[ready == null ? 0 : ready.remove()];
      lane.sender.send(payload, lane.done);
      sent++;
    }
    await(room, window);
    return result(sent, System.nanoTime() - start);
  }

  /** Latency counts from when a message was due, so a stall shows in every message that it delays. */
  private String pace(int bytes, int rate, double seconds) throws Exception {
    byte[] payload = payload(bytes);
    double[] latenciesMs = new double[(int) Math.ceil(rate * seconds)];
    var receipts = new Semaphore(0);
    long start = System.nanoTime();
    for (int sent = 0; sent < latenciesMs.length; sent++) {
      int slot = sent;
      long dueAt = start + sent * 1_000_000_000L / rate;
      for (long early; (early = dueAt - System.nanoTime()) > 0; ) LockSupport.parkNanos(early);
      senders.get(0).send(payload, error -> {
        latenciesMs[slot] = (System.nanoTime() - dueAt) / 1e6;
        if (error != null) failure = error;
        receipts.release();
      });
    }
    await(receipts, latenciesMs.length);
    Arrays.sort(latenciesMs);
    return "{\"count\":" + latenciesMs.length + ",\"p99Ms\":" + latenciesMs[(int) Math.ceil(latenciesMs.length * 0.99) - 1] + "}";
  }

  private String consume(long count) throws Exception {
    long start = System.nanoTime();
    return result(count, target.consume(topics.get(0), count) - start);
  }

  private static String execute(Map<String, Load> loads, String[] words) throws Exception {
    Load load = loads.get(words[0]);
    switch (words[1]) {
      case "pulsar" -> loads.put(words[0], new Load(new PulsarTarget(java.util.Arrays.copyOfRange(words, 2, 6))));
      case "kafka" -> loads.put(words[0], new Load(new KafkaTarget(words[2], Boolean.parseBoolean(words[3]))));
      case "open" -> load.open(Integer.parseInt(words[2]), Boolean.parseBoolean(words[3]));
      case "subscribe" -> load.target.subscribe(load.topics.get(0));
      case "clear" -> load.target.clear();
      case "publish" -> {
        return load.publish(Integer.parseInt(words[2]), Integer.parseInt(words[3]), Double.parseDouble(words[4]), Long.parseLong(words[5]));
      }
      case "pace" -> {
        return load.pace(Integer.parseInt(words[2]), Integer.parseInt(words[3]), Double.parseDouble(words[4]));
      }
      case "consume" -> {
        return load.consume(Long.parseLong(words[2]));
      }
      default -> throw new IllegalArgumentException("unknown command: " + words[1]);
    }
    return "{}";
  }

  public static void main(String[] arguments) {
    var loads = new HashMap<String, Load>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    try {
      for (String line; (line = input.readLine()) != null; ) System.out.println(execute(loads, line.trim().split(" ")));
      System.exit(0);
    } catch (Throwable error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
