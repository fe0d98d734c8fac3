import java.net.URI;
import org.apache.distributedlog.*;
import org.apache.distributedlog.api.namespace.NamespaceBuilder;
import org.apache.distributedlog.impl.metadata.BKDLConfig;
import org.apache.distributedlog.metadata.DLMetadata;

/** Logs HOST:PORT: Apache's DistributedLog API. */
public class Logs extends Checks {
  public static void main(String[] args) throws Exception {
    var uri = URI.create("distributedlog://" + args[0] + "/logs");
    DLMetadata.create(new BKDLConfig(args[0], "/daybook/ledgers")).create(uri);
    var configuration = new DistributedLogConfiguration().setImmediateFlushEnabled(true).setOutputBufferSize(0);
    var namespace = NamespaceBuilder.newBuilder().conf(configuration).uri(uri).build();
    var log = namespace.openLog("events");
    check("a reader tails a log over three segments, one of them recovered", () -> {
      var writer = log.openAsyncLogWriter().get();
      var reader = log.openAsyncLogReader(DLSN.InitialDLSN).get();
      for (long id = 1; id <= 30; id++) {
        var next = reader.readNext();
        writer.write(new LogRecord(id, payload(id))).get();
        equal(next.get().getPayload(), payload(id));
        if (id % 10 == 0) (id == 10 ? writer.asyncAbort() : writer.asyncClose()).get();
        if (id == 10 || id == 20) writer = log.openAsyncLogWriter().get();
      }
      equal(log.getLogSegments().size(), 3);
    });
    check("seek by transaction id", () -> {
      equal(log.getLastTxId(), 30L);
      equal(log.openAsyncLogReader(17).get().readNext().get().getTransactionId(), 17L);
    });
    System.exit(failures);
  }
}
