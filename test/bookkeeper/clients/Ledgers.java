import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.bookkeeper.client.*;
import org.apache.bookkeeper.client.BookKeeper.DigestType;
import org.apache.bookkeeper.client.api.WriteFlag;
import org.apache.bookkeeper.conf.ClientConfiguration;

/** Ledgers ZOOKEEPER: the ledger API of Apache's client, over both protocol versions. */
public class Ledgers extends Checks {
  static final byte[] PASSWORD = "password".getBytes();

  static ClientConfiguration configuration(String zooKeeper) {
    return new ClientConfiguration().setMetadataServiceUri("zk+hierarchical://" + zooKeeper + "/ledgers")
        .setThrottleValue(0).setAddEntryTimeout(30).setReadEntryTimeout(30);
  }

  static LedgerHandle written(BookKeeper client, int writeQuorum, DigestType digest, int count) throws Exception {
    var writer = client.createLedger(3, writeQuorum, writeQuorum, digest, PASSWORD);
    var adds = new ArrayList<CompletableFuture<Long>>();
    for (int id = 0; id < count; id++) adds.add(writer.appendAsync(payload(id)));
    for (var add : adds) add.get();
    return writer;
  }

  static void verify(Enumeration<LedgerEntry> entries, long first, long last) {
    for (long id = first; id <= last; id++) equal(entries.nextElement().getEntry(), payload(id));
    equal(entries.hasMoreElements(), false);
  }

  static LedgerHandle reopen(BookKeeper client, long id, DigestType digest, long last) throws Exception {
    var reader = client.openLedger(id, digest, PASSWORD);
    equal(reader.getLastAddConfirmed(), last);
    if (last >= 0) verify(reader.readEntries(0, last), 0, last);
    return reader;
  }

  static void common(String version, BookKeeper client) {
    for (var digest : DigestType.values())
      check(version + " striped ledger with " + digest, () -> {
        var writer = written(client, 2, digest, 1000);
        writer.close();
        reopen(client, writer.getId(), digest, 999);
      });
    for (int count : new int[] {0, 100})
      check(version + " recovery of " + count + " entries fences the writer", () -> {
        var writer = written(client, 3, DigestType.CRC32C, count);
        reopen(client, writer.getId(), DigestType.CRC32C, count - 1);
        fails(BKException.BKLedgerFencedException.class, () -> writer.addEntry(payload(1)));
      });
    check(version + " entry of 5 MB", () -> {
      var large = new byte[5_000_000];
      new Random(1).nextBytes(large);
      var writer = written(client, 2, DigestType.CRC32C, 0);
      writer.addEntry(large);
      equal(Arrays.equals(writer.readEntries(0, 0).nextElement().getEntry(), large), true);
    });
    check(version + " entry ids in descending order", () -> {
      var writer = (LedgerHandleAdv) client.createLedgerAdv(3, 3, 2, DigestType.CRC32, PASSWORD);
      var last = writer.writeAsync(9, payload(9));
      for (int id = 8; id >= 0; id--) writer.writeAsync(id, payload(id));
      last.get();
      reopen(client, writer.getId(), DigestType.CRC32, 9);
    });
  }

  static void v3Only(BookKeeper client) {
    check("long poll and explicit LAC", () -> {
      var writer = written(client, 3, DigestType.CRC32C, 0);
      var reader = client.openLedgerNoRecovery(writer.getId(), DigestType.CRC32C, PASSWORD);
      equal(reader.readLastAddConfirmedAndEntry(0, 50, false).hasEntry(), false);
      for (long id = 0; id < 3; id++) {
        var poll = reader.readLastAddConfirmedAndEntryAsync(id, 20_000, false);
        writer.addEntry(payload(id));
        equal(poll.get().getEntry().getEntryBytes(), payload(id));
      }
      equal(reader.readExplicitLastConfirmed(), 2L);
    });
    check("deferred sync and force", () -> {
      var writer = client.newCreateLedgerOp().withPassword(PASSWORD).withWriteFlags(WriteFlag.DEFERRED_SYNC).execute().get();
      for (int id = 0; id < 5; id++) writer.append(payload(id));
      equal(writer.getLastAddConfirmed(), -1L);
      writer.force().get();
      equal(writer.getLastAddConfirmed(), 4L);
    });
    check("disk space", () -> equal(client.getBookieInfo().values().stream().filter(info -> info.getFreeDiskSpace() > 0).count(), 3L));
    check("list of entries", () -> {
      var writer = written(client, 2, DigestType.CRC32C, 30);
      var bookie = writer.getLedgerMetadata().getEnsembleAt(0).get(0);
      var list = new BookKeeperAdmin(client).asyncGetListOfEntriesOfLedger(bookie, writer.getId()).get();
      for (int id = 0; id < 40; id++) equal(list.isEntryAvailable(id), id < 30 && id % 3 != 1);
    });
  }

  public static void main(String[] args) throws Exception {
    check("client with only a ZooKeeper address", () -> {
      try (var client = new BookKeeper(args[0])) {
        var writer = written(client, 2, DigestType.CRC32, 10);
        writer.close();
        reopen(client, writer.getId(), DigestType.CRC32, 9);
        System.out.println("LEDGER " + writer.getId());
      }
    });
    var v3 = new BookKeeper(configuration(args[0]).setExplictLacInterval(50));
    var v2 = new BookKeeper(configuration(args[0]).setUseV2WireProtocol(true));
    common("v3", v3);
    common("v2", v2);
    v3Only(v3);
    check("batch read", () -> {
      var writer = written(v2, 3, DigestType.CRC32C, 1500);
      verify(writer.batchReadEntries(10, 1200, 1 << 20), 10, 1209);
      verify(writer.batchReadEntries(1490, 100, 1 << 20), 1490, 1499);
      verify(writer.batchReadEntries(3, 100, 1), 3, 3);
    });
    System.exit(failures);
  }
}
