// Checks a broker with Pulsar's Go client. Usage: clients SERVICE_URL, which may be an http:// URL
package main

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
)

var client pulsar.Client
var ctx context.Context

func same(actual, expected any) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprint(actual, " != ", expected))
	}
}

func must[T any](value T, err error) T {
	same(err, nil)
	return value
}

// batch sends each character as a message of one compressed batch.
func batch(topic, values string) {
	producer := must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic, CompressionType: pulsar.ZSTD, BatchingMaxPublishDelay: time.Hour}))
	defer producer.Close()
	for _, value := range values {
		message := &pulsar.ProducerMessage{Key: string(value), Payload: []byte{byte(value)}}
		producer.SendAsync(ctx, message, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	same(producer.FlushWithCtx(ctx), nil)
}

func subscribe(topic string, options pulsar.ConsumerOptions) pulsar.Consumer {
	options.Topic, options.SubscriptionName, options.SubscriptionInitialPosition = topic, "s", pulsar.SubscriptionPositionEarliest
	return must(client.Subscribe(options))
}

func expect(consumer pulsar.Consumer, values string) (messages []pulsar.Message) {
	for index, value := range values {
		messages = append(messages, must(consumer.Receive(ctx)))
		same(string(messages[index].Payload()), string(value))
	}
	return messages
}

var tests = map[string]func(topic string){
	"bytes schema": func(topic string) {
		consumer := subscribe(topic, pulsar.ConsumerOptions{Schema: pulsar.NewBytesSchema(nil)})
		producer := must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic, Schema: pulsar.NewBytesSchema(nil)}))
		must(producer.Send(ctx, &pulsar.ProducerMessage{Value: []byte("a")}))
		var value []byte
		same(must(consumer.Receive(ctx)).GetSchemaValue(&value), nil)
		same(string(value), "a")
	},
	"batch index acknowledgements": func(topic string) {
		batch(topic, "abc")
		options := pulsar.ConsumerOptions{EnableBatchIndexAcknowledgment: true, AckWithResponse: true}
		consumer := subscribe(topic, options)
		same(consumer.Ack(expect(consumer, "abc")[1]), nil)
		consumer.Close()
		expect(subscribe(topic, options), "ac")
	},
	"a transaction for each message of a batch": func(topic string) {
		batch(topic, "abc")
		options := pulsar.ConsumerOptions{Type: pulsar.Shared, EnableBatchIndexAcknowledgment: true}
		consumer := subscribe(topic, options)
		producer := must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic + "-out", DisableBatching: true}))
		output := subscribe(producer.Topic(), pulsar.ConsumerOptions{})
		for index, message := range expect(consumer, "abc") {
			transaction := must(client.NewTransaction(time.Minute))
			must(producer.Send(ctx, &pulsar.ProducerMessage{Payload: message.Payload(), Transaction: transaction}))
			same(consumer.AckWithTxn(message, transaction), nil)
			if index == 1 {
				same(transaction.Abort(ctx), nil)
			} else {
				same(transaction.Commit(ctx), nil)
			}
		}
		expect(output, "ac")
		consumer.Close()
		batch(topic, "d")
		expect(subscribe(topic, options), "bd")
	},
	"one transaction for a batch": func(topic string) {
		batch(topic, "abc")
		options := pulsar.ConsumerOptions{EnableBatchIndexAcknowledgment: true}
		consumer := subscribe(topic, options)
		transaction := must(client.NewTransaction(time.Minute))
		for _, message := range expect(consumer, "abc") {
			same(consumer.AckWithTxn(message, transaction), nil)
		}
		producer := must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic}))
		must(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("d"), Transaction: transaction}))
		same(transaction.Commit(ctx), nil)
		consumer.Close()
		expect(subscribe(topic, options), "d")
	},
	"a refused message": func(topic string) {
		consumer := subscribe(topic, pulsar.ConsumerOptions{})
		producer := must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic, DisableBatching: true}))
		properties := map[string]string{}
		for index := range 32_769 {
			properties[fmt.Sprint(index)] = ""
		}
		for _, value := range "ab" {
			_, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("x"), Properties: properties})
			same(err != nil && strings.Contains(err.Error(), "more than 32768 properties"), true)
			must(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte{byte(value)}}))
		}
		expect(consumer, "ab")
	},
	"reader and seek": func(topic string) {
		batch(topic, "ab")
		batch(topic, "cd")
		consumer := subscribe(topic, pulsar.ConsumerOptions{})
		reader := must(client.CreateReader(pulsar.ReaderOptions{Topic: topic, StartMessageID: expect(consumer, "abcd")[0].ID()}))
		values := ""
		for reader.HasNext() {
			values += string(must(reader.Next(ctx)).Payload())
		}
		same(values, "bcd")
		same(consumer.SeekByTime(time.Unix(1, 0)), nil)
		expect(consumer, "abcd")
		same(consumer.Unsubscribe(), nil)
	},
	"dead letters": func(topic string) {
		batch(topic, "a")
		policy := &pulsar.DLQPolicy{MaxDeliveries: 2, DeadLetterTopic: topic + "-DLQ"}
		consumer := subscribe(topic, pulsar.ConsumerOptions{Type: pulsar.Shared, NackRedeliveryDelay: 50 * time.Millisecond, DLQ: policy})
		for range 2 {
			consumer.Nack(expect(consumer, "a")[0])
		}
		expect(subscribe(policy.DeadLetterTopic, pulsar.ConsumerOptions{}), "a")
	},
	"table view with a schema": func(topic string) {
		schema := pulsar.NewInt64Schema(nil)
		producer := must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic, Schema: schema}))
		for value := range int64(3) {
			must(producer.Send(ctx, &pulsar.ProducerMessage{Key: "k", Value: value}))
		}
		view := must(client.CreateTableView(pulsar.TableViewOptions{Topic: topic, Schema: schema, SchemaValueType: reflect.TypeOf(int64(0))}))
		same(view.Get("k"), int64(2))
	},
}

func run(name string) {
	var cancel context.CancelFunc
	ctx, cancel = context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	defer func() {
		if problem := recover(); problem != nil {
			fmt.Println("FAIL", name, problem)
		}
	}()
	tests[name](fmt.Sprint("go-", time.Now().UnixNano()))
	fmt.Println("PASS", name)
}

func main() {
	client = must(pulsar.NewClient(pulsar.ClientOptions{URL: os.Args[1], Logger: log.DefaultNopLogger(), EnableTransaction: true}))
	for name := range tests {
		run(name)
	}
}
