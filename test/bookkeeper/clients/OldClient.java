import org.apache.bookkeeper.client.BKException;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.BookKeeper.DigestType;

/** OldClient ZOOKEEPER: a journal's failover on BookKeeper 4.2, the client of Hadoop 2's BookKeeperJournalManager. */
public class OldClient extends Checks {
  public static void main(String[] args) throws Exception {
    var password = new byte[0];
    var active = new BookKeeper(args[0]);
    var standby = new BookKeeper(args[0]);
    var segment = active.createLedger(3, 2, 2, DigestType.MAC, password);
    for (int id = 0; id < 20; id++) segment.addEntry(payload(id));
    check("the standby tails an open segment", () -> {
      var reader = standby.openLedgerNoRecovery(segment.getId(), DigestType.MAC, password);
      equal(reader.readLastConfirmed(), 18L);
      equal(reader.readEntries(18, 18).nextElement().getEntry(), payload(18));
    });
    check("the standby recovers the segment and fences the writer", () -> {
      var reader = standby.openLedger(segment.getId(), DigestType.MAC, password);
      equal(reader.getLastAddConfirmed(), 19L);
      for (int id = 0; id < 20; id++) equal(reader.readEntries(id, id).nextElement().getEntry(), payload(id));
      fails(BKException.BKLedgerFencedException.class, () -> segment.addEntry(payload(20)));
    });
    System.exit(failures);
  }
}
