import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.security.GeneralSecurityException;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.apache.bookkeeper.auth.AuthCallbacks.GenericCallback;
import org.apache.bookkeeper.auth.AuthToken;
import org.apache.bookkeeper.auth.ClientAuthProvider;
import org.apache.bookkeeper.client.BKException.Code;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.proto.ClientConnectionPeer;

/** Authenticates Apache BookKeeper's client to Daybook bookies that have a clusterSecret. */
public class DaybookSecret implements ClientAuthProvider.Factory {
  private SecretKeySpec key;
  private boolean usesTls;

  @Override
  public String getPluginName() {
    return "daybook-secret";
  }

  @Override
  public void init(ClientConfiguration configuration) throws IOException {
    String secret = configuration.getString("daybookClusterSecret", System.getenv("DAYBOOK_CLUSTER_SECRET"));
    if (secret == null) throw new IOException("Set daybookClusterSecret or DAYBOOK_CLUSTER_SECRET");
    key = new SecretKeySpec(secret.trim().getBytes(UTF_8), "HmacSHA256");
    usesTls = configuration.getTLSProviderFactoryClass() != null;
  }

  @Override
  public ClientAuthProvider newProvider(ClientConnectionPeer peer, GenericCallback<Void> done) {
    return new ClientAuthProvider() {
      private GenericCallback<AuthToken> send;

      @Override
      public void init(GenericCallback<AuthToken> send) {
        this.send = send;
        if (!usesTls) requestChallenge();
      }

      @Override
      public void onProtocolUpgrade() {
        requestChallenge();
      }

      private void requestChallenge() {
        send.operationComplete(Code.OK, AuthToken.wrap(new byte[0]));
      }

      @Override
      public void process(AuthToken challenge, GenericCallback<AuthToken> send) {
        if (challenge.getData().length == 0) done.operationComplete(Code.OK, null);
        else send.operationComplete(Code.OK, AuthToken.wrap(proof(challenge.getData())));
      }
    };
  }

  private byte[] proof(byte[] challenge) {
    try {
      Mac mac = Mac.getInstance("HmacSHA256");
      mac.init(key);
      mac.update((getPluginName() + "/").getBytes(UTF_8));
      return mac.doFinal(challenge);
    } catch (GeneralSecurityException error) {
      throw new IllegalStateException(error);
    }
  }
}
