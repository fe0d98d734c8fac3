import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.AuthenticationFactory;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.SizeUnit;
import org.apache.pulsar.client.api.SubscriptionType;

/** Daybook, Pulsar or the bare server. */
final class PulsarTarget implements Target {
  private final PulsarClient client;
  /** Null for the bare server, which has no topics to delete. */
  private final String httpUrl;
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final List<Producer<byte[]>> producers = new ArrayList<>();

  /** The service URL; then, or null, the HTTP URL, the trusted certificate's file and the token. */
  PulsarTarget(String[] words) throws Exception {
    // The workloads limit the messages in flight themselves.
    var builder = PulsarClient.builder().serviceUrl(words[0]).memoryLimit(0, SizeUnit.BYTES);
    if (words[2] != null) builder.tlsTrustCertsFilePath(words[2]).authentication(AuthenticationFactory.token(words[3]));
    this.client = builder.build();
    this.httpUrl = words[1];
  }

  @Override
  public List<Sender> open(List<String> topics, boolean isBatched) throws Exception {
    var builder = client.newProducer().enableBatching(isBatched).maxPendingMessages(0).sendTimeout(0, TimeUnit.SECONDS);
    var senders = new ArrayList<Sender>();
    for (String topic : topics) {
      Producer<byte[]> producer = builder.clone().topic(topic).create();
      producers.add(producer);
      senders.add((payload, done) -> producer.sendAsync(payload).whenComplete((id, failure) -> done.accept(failure)));
    }
    return senders;
  }

  private Consumer<byte[]> consumer(String topic) throws Exception {
    return client.newConsumer().topic(topic).subscriptionName("bench").subscriptionType(SubscriptionType.Shared).receiverQueueSize(5000).subscribe();
  }

  @Override
  public void subscribe(String topic) throws Exception {
    consumer(topic).close();
  }

  @Override
  public long consume(String topic, long count) throws Exception {
    try (Consumer<byte[]> consumer = consumer(topic)) {
      for (long left = count; left > 0; left--) {
        Message<byte[]> message = consumer.receive(Load.WAIT_SECONDS, TimeUnit.SECONDS);
        if (message == null) throw new IllegalStateException(left + " messages did not arrive");
        consumer.acknowledgeAsync(message);
      }
      return System.nanoTime();
    }
  }

  @Override
  public void clear() throws Exception {
    for (Producer<byte[]> producer : producers) {
      producer.close();
      if (httpUrl == null) continue;
      URI topic = URI.create(httpUrl + "/admin/v2/persistent/public/default/" + producer.getTopic() + "?force=true");
      var request = HttpRequest.newBuilder(topic).DELETE().timeout(Duration.ofSeconds(Load.WAIT_SECONDS)).build();
      var response = http.send(request, HttpResponse.BodyHandlers.ofString());
      if (response.statusCode() != 204) throw new IllegalStateException("DELETE " + topic + ": " + response.statusCode() + " " + response.body());
    }
    producers.clear();
  }
}
