import java.util.Arrays;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.LedgerHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;

/** The client of bench-main.ts. For each line `BYTES IN_FLIGHT SECONDS`, it appends to a new ledger (E3 Qw3 Qa2) and answers with a line of JSON. */
public class Appends {
  /** The first second of each ledger is not measured. */
  static final long RAMP_NS = 1_000_000_000L;

  static String append(BookKeeper client, int bytes, int inFlight, double seconds) throws Exception {
    LedgerHandle ledger = client.createLedger(3, 3, 2, BookKeeper.DigestType.CRC32C, "bench".getBytes(), Map.of());
    byte[] data = new byte[bytes];
    Arrays.fill(data, (byte) 'a');
    var room = new Semaphore(inFlight);
    var errors = new AtomicInteger();
    var measured = new AtomicInteger();
    long[] latenciesNs = new long[5_000_000];
    long from = System.nanoTime() + RAMP_NS;
    long end = from + (long) (seconds * 1e9);
    long entries = 0;
    for (; System.nanoTime() < end && errors.get() == 0; entries++) {
      room.acquire();
      long sent = System.nanoTime();
      ledger.asyncAddEntry(data, (code, _, _, _) -> {
        long now = System.nanoTime();
        if (code != 0) errors.incrementAndGet();
        else if (now >= from) latenciesNs[measured.getAndIncrement() % latenciesNs.length] = now - sent;
        room.release();
      }, null);
    }
    room.acquire(inFlight);
    long perSecond = Math.round(measured.get() * 1e9 / (System.nanoTime() - from));
    ledger.close();
    int count = Math.min(measured.get(), latenciesNs.length);
    Arrays.sort(latenciesNs, 0, count);
    double p99Ms = latenciesNs[(int) (count * 0.99)] / 1e6;
    return String.format(Locale.ROOT, "{\"perSecond\":%d,\"p99Ms\":%.3f,\"errors\":%d,\"entries\":%d}", perSecond, p99Ms, errors.get(), entries);
  }

  public static void main(String[] arguments) {
    try {
      // By default, the client limits itself to 5,000 entries a second.
      var configuration = new ClientConfiguration().setMetadataServiceUri(arguments[0]).setZkTimeout(10_000).setThrottleValue(0);
      var client = new BookKeeper(configuration);
      for (String line; (line = IO.readln()) != null; ) {
        String[] words = line.split(" ");
        IO.println(append(client, Integer.parseInt(words[0]), Integer.parseInt(words[1]), Double.parseDouble(words[2])));
      }
      System.exit(0);
    } catch (Throwable error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
