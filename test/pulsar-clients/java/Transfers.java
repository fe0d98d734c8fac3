import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.concurrent.CompletableFuture;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.transaction.Transaction;

/** Books each transfer as a debit and a credit in one transaction, and aborts some on purpose. Runs until it is killed. */
public class Transfers {
  public static void main(String[] args) throws Exception {
    var client = PulsarClient.builder().serviceUrl(args[0]).enableTransaction(true).maxBackoffInterval(2, SECONDS).build();
    var debits = client.newProducer().topic("debits").sendTimeout(0, SECONDS).create();
    var credits = client.newProducer().topic("credits").sendTimeout(0, SECONDS).create();
    var transfers = client.newConsumer().topic("transfers").subscriptionName("bank").subscriptionType(SubscriptionType.Shared)
        .enableBatchIndexAcknowledgment(true).negativeAckRedeliveryDelay(1, SECONDS).receiverQueueSize(10).subscribe();
    System.out.println("STARTED");
    for (int count = 1; ; count++) {
      var transfer = transfers.receive();
      Transaction transaction = null;
      try {
        transaction = client.newTransaction().withTransactionTimeout(20, SECONDS).build().get(15, SECONDS);
        CompletableFuture.allOf(
            debits.newMessage(transaction).property("by", "Java").value(transfer.getData()).sendAsync(),
            credits.newMessage(transaction).property("by", "Java").value(transfer.getData()).sendAsync(),
            transfers.acknowledgeAsync(transfer.getMessageId(), transaction)).get(15, SECONDS);
        (count % 10 == 0 ? transaction.abort() : transaction.commit()).get(15, SECONDS);
      } catch (Exception error) {
        if (transaction != null) transaction.abort();
        transfers.negativeAcknowledge(transfer);
      }
    }
  }
}
