/** One step of a program, as JSON. The fields are described in ../program.ts. */
class Step {
  String op, name, keys = "-", codec, transaction, type = "Exclusive", acks, how = "individual", pick, to, start;
  int first, count, batch, chunks, skewHours, revision, queueSize = 5000, pace, consumers = 1, index, seconds;
  boolean batchByKey, readCompacted, inclusive, nonDurable, latest, sticky, batchIndexAcks, autoAck, byTime;
  int[] hashRange;
  Step seek;
}
