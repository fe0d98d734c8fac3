import java.util.function.Consumer;
import org.apache.bookkeeper.client.*;
import org.apache.bookkeeper.conf.ClientConfiguration;

/** Protected ZOOKEEPER SECRET [CERTIFICATE_FOLDER]: one bookie that requires a secret, and optionally TLS. */
public class Protected extends Checks {
  static void write(String[] args, boolean isV2, Consumer<ClientConfiguration> change) throws Exception {
    var configuration = Ledgers.configuration(args[0]).setUseV2WireProtocol(isV2).setAddEntryTimeout(5);
    configuration.setProperty("clientAuthProviderFactoryClass", "DaybookSecret");
    configuration.setProperty("daybookClusterSecret", args[1]);
    if (args.length > 2) {
      configuration.setProperty("tlsProviderFactoryClass", "org.apache.bookkeeper.tls.TLSContextFactory");
      configuration.setProperty("tlsClientAuthentication", true);
      configuration.setProperty("tlsKeyStoreType", "PEM");
      configuration.setProperty("tlsKeyStore", args[2] + "/client.key");
      configuration.setProperty("tlsCertificatePath", args[2] + "/client.pem");
      configuration.setProperty("tlsTrustStoreType", "PEM");
      configuration.setProperty("tlsTrustStore", args[2] + "/ca.pem");
    }
    change.accept(configuration);
    try (var client = new BookKeeper(configuration)) {
      var writer = client.createLedger(1, 1, BookKeeper.DigestType.CRC32C, Ledgers.PASSWORD);
      for (int id = 0; id < 5; id++) writer.addEntry(payload(id));
      Ledgers.reopen(client, writer.getId(), BookKeeper.DigestType.CRC32C, 4);
    }
  }

  static void refused(String name, String[] args, boolean isV2, Consumer<ClientConfiguration> change) {
    check(name, () -> fails(BKException.class, () -> write(args, isV2, change)));
  }

  public static void main(String[] args) {
    for (boolean isV2 : new boolean[] {false, true}) {
      var version = isV2 ? "v2" : "v3";
      check(version + " with credentials", () -> write(args, isV2, c -> {}));
      refused(version + " without the secret", args, isV2, c -> c.clearProperty("clientAuthProviderFactoryClass"));
      refused(version + " with a wrong secret", args, isV2, c -> c.setProperty("daybookClusterSecret", "wrong"));
      if (args.length == 2) continue;
      refused(version + " without TLS", args, isV2, c -> c.clearProperty("tlsProviderFactoryClass"));
      refused(version + " without a certificate", args, isV2, c -> c.setProperty("tlsClientAuthentication", false));
    }
    System.exit(failures);
  }
}
