"""Checks a broker with Pulsar's Python client, which wraps the C++ one. Usage: clients.py SERVICE_URL HTTP_URL"""
import base64
import json
import os
import re
import sys
import time
import traceback
import urllib.request
import uuid

import pulsar
from pulsar import CompressionType, ConsumerType, InitialPosition, MessageId, schema
from websockets.sync.client import connect

SERVICE, HTTP = sys.argv[1:3]
TOPICS = "persistent/public/default"
client = pulsar.Client(SERVICE, operation_timeout_seconds=20, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))


def rest(method, path, body=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"{HTTP}/admin/v2/{path}", data, {"content-type": "application/json"}, method=method)
    with urllib.request.urlopen(request, timeout=30) as response:
        return json.loads(response.read() or "null")


def same(actual, expected):
    assert actual == expected, f"{str(actual)[:200]} != {str(expected)[:200]}"


def refused(error, call):
    try:
        call()
    except error:
        return
    raise AssertionError(f"no {error.__name__}")


def take(consumer, count):
    messages = [consumer.receive(20_000) for _ in range(count)]
    refused(pulsar.Timeout, lambda: consumer.receive(150))
    return messages


def data(messages):
    return [message.data() for message in messages]


def subscribe(topic, **options):
    return client.subscribe(topic, "s", initial_position=InitialPosition.Earliest, **options)


def send_batch(topic, pairs, **options):
    producer = client.create_producer(topic, batching_enabled=True, batching_max_publish_delay_ms=10_000, **options)
    for key, value in pairs:
        producer.send_async(value, lambda *_: None, partition_key=key)
    producer.flush()
    producer.close()


def compact(topic):
    rest("PUT", f"{TOPICS}/{topic}/compaction")
    for _ in range(400):
        if rest("GET", f"{TOPICS}/{topic}/compaction")["status"] == "SUCCESS":
            return
        time.sleep(0.05)
    raise AssertionError("not compacted")


def over_websocket(topic, count, query=""):
    url = f"ws{HTTP[4:]}/ws/v2/reader/{TOPICS}/{topic}?messageId=earliest&receiverQueueSize=1{query}"
    payloads = []
    with connect(url, max_size=None) as socket:
        for _ in range(count):
            frame = json.loads(socket.recv(20))
            socket.send(json.dumps({"messageId": frame["messageId"]}))
            payloads.append(base64.b64decode(frame["payload"]))
    return payloads


def test_compressed_batches_cross_protocols_and_compact(topic):
    for name in ["LZ4", "ZLib", "ZSTD", "SNAPPY"]:
        pairs = [("a", b"1" * 999), ("b", b"2"), ("a", b"3"), ("c", b"4"), ("c", b"")]
        send_batch(topic + name, pairs, compression_type=getattr(CompressionType, name))
        same(over_websocket(topic + name, 5), [value for _, value in pairs])
        compact(topic + name)
        same(over_websocket(topic + name, 2, "&readCompacted=true"), [b"2", b"3"])
        reader = client.create_reader(topic + name, MessageId.earliest, is_read_compacted=True)
        values = []
        while reader.has_message_available():
            values.append(reader.read_next(10_000).data())
        same(values, [b"2", b"3"])


def test_chunks(topic):
    consumer = subscribe(topic, consumer_type=ConsumerType.Shared)
    producer = client.create_producer(topic, chunking_enabled=True, compression_type=CompressionType.LZ4)
    values = [os.urandom(6_000_000) for _ in range(2)]
    for value in values:
        producer.send(value, partition_key="k")
    same(data(take(consumer, 2)), values)
    same(over_websocket(topic, 2), values)
    compact(topic)
    same(over_websocket(topic, 1, "&readCompacted=true"), values[1:])


def test_durable_compacted_consumer(topic):
    producer = client.create_producer(topic)
    for key, value in ["a1", "b2", "a3"]:
        producer.send(value.encode(), partition_key=key)
    compact(topic)
    producer.send(b"4", partition_key="a")
    for expected, acknowledges in [([b"2", b"3", b"4"], False), ([b"2", b"3", b"4"], True), ([], False)]:
        consumer = subscribe(topic, is_read_compacted=True)
        messages = take(consumer, len(expected))
        same(data(messages), expected)
        for message in messages if acknowledges else []:
            consumer.acknowledge(message)
        consumer.close()
    same(rest("GET", f"{TOPICS}/{topic}/stats")["subscriptions"]["s"]["msgBacklog"], 0)


def test_partitions_and_patterns(topic):
    rest("PUT", f"{TOPICS}/{topic}/partitions", 6)
    consumer = subscribe(re.compile(f"persistent://public/default/{topic}.*"), consumer_type=ConsumerType.KeyShared)
    values = [b"%02d" % i for i in range(50)]
    send_batch(topic, [(value.decode(), value) for value in values])
    same(sorted(data(take(consumer, 50))), values)


def test_seek(topic):
    producer = client.create_producer(topic)
    producer.send(b"1")
    time.sleep(0.01)
    between = int(time.time() * 1000)
    producer.send(b"2")
    consumer = client.subscribe(topic, "s")
    consumer.seek(MessageId.earliest)
    same(data(take(consumer, 2)), [b"1", b"2"])
    reader = client.create_reader(topic, MessageId.latest)
    reader.seek(between)
    same(reader.read_next(10_000).data(), b"2")


def test_schemas(topic):
    class Order(schema.Record):
        id = schema.Long()

    for kind in [schema.AvroSchema, schema.JsonSchema]:
        name = topic + kind.__name__
        consumer = subscribe(name, schema=kind(Order))
        client.create_producer(name, schema=kind(Order)).send(Order(id=2**60 + 1))
        same(take(consumer, 1)[0].value().id, 2**60 + 1)
        refused(pulsar.IncompatibleSchema, lambda: client.create_producer(name, schema=schema.StringSchema()))
        refused(pulsar.IncompatibleSchema, lambda: client.subscribe(name, "other", schema=schema.StringSchema()))


def test_dead_letters(topic):
    policy = pulsar.ConsumerDeadLetterPolicy(1)
    consumer = subscribe(topic, consumer_type=ConsumerType.Shared, negative_ack_redelivery_delay_ms=100, dead_letter_policy=policy)
    client.create_producer(topic).send(b"m")
    for count in range(2):
        message = consumer.receive(20_000)
        same(message.redelivery_count(), count)
        consumer.negative_acknowledge(message)
    same(over_websocket(f"{topic}-s-DLQ", 1), [b"m"])
    rest("POST", f"{TOPICS}/{topic}-s-DLQ/redrive")
    same(consumer.receive(20_000).data(), b"m")


def test_refusals(topic):
    held = [subscribe(topic), client.create_producer(topic, producer_name="p")]
    refused(pulsar.ConsumerBusy, lambda: subscribe(topic))
    refused(pulsar.ProducerBusy, lambda: client.create_producer(topic, producer_name="p"))
    refused(pulsar.TopicNotFound, lambda: client.create_producer("public/none/t"))
    rest("POST", f"{TOPICS}/{topic}/backlogQuota", {"limit": "10", "policy": "producer_exception"})
    held[1].send(b"x" * 100)
    time.sleep(0.3)
    refused(pulsar.ProducerBlockedQuotaExceededException, lambda: client.create_producer(topic))


def test_refused_message(topic):
    consumer = subscribe(topic)
    producer = client.create_producer(topic)
    properties = {str(index): "" for index in range(32_769)}
    for payload in (b"a", b"b"):
        refused(pulsar.ProducerBlockedQuotaExceededException, lambda: producer.send(b"x", properties=properties))
        producer.send(payload)
    same(data(take(consumer, 2)), [b"a", b"b"])


def test_non_persistent_and_http_lookup(topic):
    other = pulsar.Client(HTTP, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
    consumer = other.subscribe(f"non-persistent://public/default/{topic}", "s")
    other.create_producer(consumer.topic()).send(b"m")
    same(data(take(consumer, 1)), [b"m"])
    other.close()


for test_name, test in list(globals().items()):
    if test_name.startswith("test_"):
        try:
            test(uuid.uuid4().hex)
            print("PASS", test_name, flush=True)
        except Exception:
            print("FAIL", test_name, traceback.format_exc(), flush=True)
client.close()
