package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/txns"
)

// transactionsTool shows transactions, and ends those that hang.
func transactionsTool() tool {
	return tool{
		name: "kafka-transactions", short: "Show transactions, and abort those that hang, like kafka-transactions.sh", called: "kafka-transactions.sh",
		about: "This tool is used to analyze the transactional state of producers in the cluster. It can be used to detect and recover from hanging transactions.",
		example: `  klamm kafka-transactions --bootstrap-server localhost:9092 list
  klamm kafka-transactions --bootstrap-server localhost:9092 describe --transactional-id payments-1
  klamm kafka-transactions --bootstrap-server localhost:9092 find-hanging --topic orders`,
		verbs: verbs{"list", "describe", "describe-producers", "abort", "find-hanging", "forceTerminateTransaction"},
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.String("duration-filter", "", "list: only transactions that have been open for more than this many `milliseconds`.")
			f.String("transactional-id-pattern", "", "list: a regular `expression` for transactional ids.")
			f.String("transactional-id", "", "describe: the `id`.")
			f.String("transactionalId", "", "forceTerminateTransaction: the `id`.")
			f.String("topic", "", "describe-producers, abort, find-hanging: the `topic`.")
			f.String("partition", "", "describe-producers, abort, find-hanging: the `number` of the partition.")
			f.String("broker-id", "", "describe-producers, find-hanging: the `id` of a broker to ask instead of the leader.")
			f.String("start-offset", "", "abort: the first `offset` of the transaction.")
			f.String("producer-id", "", "abort: the `id` of the producer, for brokers older than 3.0.")
			f.String("producer-epoch", "", "abort: the `epoch` of the producer, for brokers older than 3.0.")
			f.String("coordinator-epoch", "", "abort: the `epoch` of the coordinator, for brokers older than 3.0.")
			f.String("max-transaction-timeout", "15", "find-hanging: only transactions without a record for more than this many `minutes`.")
		},
		run: runTransactions,
	}
}

// whole returns the value of an option that takes a whole number of some bits, and false if it was not given.
func (r *run) whole(name string, bits int) (n int64, given bool, err error) {
	text := r.text(name)
	if text == "" {
		return 0, false, nil
	}
	if n, err = strconv.ParseInt(text, 10, bits); err != nil {
		class := map[int]string{16: "Short", 32: "Integer", 64: "Long"}[bits]
		return 0, true, r.badLine("argument --%s: could not convert '%s' to %s (For input string: \"%[2]s\")", name, text, class)
	}
	return n, true, nil
}

// failed returns the complaint about a request that failed.
func failed(err error, format string, args ...any) error {
	return plainf("%s: %s. Enable debug logging for additional detail.", fmt.Sprintf(format, args...), message(err))
}

// runTransactions is kafka-transactions.
func runTransactions(r *run) error {
	verb, err := r.verb()
	if err != nil {
		return err
	}
	numbers := map[string]int64{}
	for _, o := range []struct {
		name string
		bits int
	}{{"duration-filter", 64}, {"partition", 32}, {"broker-id", 32}, {"start-offset", 64}, {"producer-id", 64}, {"producer-epoch", 16}, {"coordinator-epoch", 32}, {"max-transaction-timeout", 32}} {
		n, given, err := r.whole(o.name, o.bits)
		if err != nil {
			return err
		}
		if given {
			numbers[o.name] = n
		}
	}
	for _, name := range append(map[string][]string{
		"describe": {"transactional-id"}, "forceTerminateTransaction": {"transactionalId"}, "describe-producers": {"topic", "partition"}, "abort": {"topic", "partition"},
	}[verb], "bootstrap-server") {
		if !r.has(name) {
			return r.badLine("argument --%s is required", name)
		}
	}
	if verb == "find-hanging" {
		if !r.hasAny("topic", "broker-id") {
			return plainf("The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search")
		}
		if r.has("partition") && !r.has("topic") {
			return plainf("The --partition argument requires --topic to be provided")
		}
	}
	if verb == "abort" && !r.has("start-offset") {
		for _, name := range []string{"producer-id", "producer-epoch", "coordinator-epoch"} {
			switch {
			case r.has(name):
			case name == "producer-id":
				return plainf("The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)")
			default:
				return plainf("Missing required argument --%s", name)
			}
		}
	}
	if err := r.admin(); err != nil {
		return err
	}
	at := kadm.Partition{Topic: r.text("topic"), Partition: int32(numbers["partition"])}
	switch verb {
	case "list":
		return r.listTransactions(time.Duration(numbers["duration-filter"])*time.Millisecond, r.text("transactional-id-pattern"))
	case "describe":
		return r.describeTransaction(r.text("transactional-id"))
	case "forceTerminateTransaction":
		id := r.text("transactionalId")
		if err := r.fence(id); err != nil {
			return failed(err, "Failed to force terminate transactionalId `%s`", id)
		}
		return nil
	case "describe-producers":
		return r.describeProducers(at, r.brokerOr(numbers))
	case "abort":
		return r.abortTransaction(at, numbers)
	default:
		return r.findHanging(at, r.brokerOr(numbers), time.Duration(numbers["max-transaction-timeout"])*time.Minute)
	}
}

// brokerOr returns the broker that the command line names, or the leaders.
func (r *run) brokerOr(numbers map[string]int64) int32 {
	if id, ok := numbers["broker-id"]; ok {
		return int32(id)
	}
	return txns.Leaders
}

// listTransactions prints the transactional ids.
func (r *run) listTransactions(longer time.Duration, pattern string) error {
	list, some, err := txns.List(r.ctx, r.cl, txns.Filter{Longer: longer, Pattern: pattern})
	if err = cmp.Or(err, some); err != nil {
		return failed(err, "Failed to list transactions")
	}
	rows := [][]string{{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}}
	for _, t := range list {
		rows = append(rows, []string{t.TransactionalID, fmt.Sprint(t.Coordinator), fmt.Sprint(t.ProducerID), t.State})
	}
	r.printf("%s", padded(rows))
	return nil
}

// describeTransaction prints the state of a transactional id.
func (r *run) describeTransaction(id string) error {
	t := txns.Describe(r.ctx, r.cl, []string{id})[id]
	if errors.Is(t.Err, kerr.TransactionalIDNotFound) {
		t.Err = saysf("DescribeTransactions request for transactionalId `%s` failed because the ID could not be found", id)
	}
	if t.Err != nil {
		return failed(t.Err, "Failed to describe transaction state of transactional-id `%s`", id)
	}
	started, took := "None", "None"
	if t.StartTimestamp >= 0 {
		started, took = fmt.Sprint(t.StartTimestamp), fmt.Sprint(r.app.Time().UnixMilli()-t.StartTimestamp)
	}
	var parts []string
	for _, of := range t.Topics.Sorted() {
		for _, p := range of.Partitions {
			parts = append(parts, fmt.Sprintf("%s-%d", of.Topic, p))
		}
	}
	r.printf("%s", padded([][]string{
		{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch", "TransactionState", "TransactionTimeoutMs", "CurrentTransactionStartTimeMs", "TransactionDurationMs", "TopicPartitions"},
		{fmt.Sprint(t.Coordinator), id, fmt.Sprint(t.ProducerID), fmt.Sprint(t.ProducerEpoch), t.State, fmt.Sprint(t.TimeoutMillis), started, took, strings.Join(parts, ",")},
	}))
	return nil
}

// fence aborts the transaction of a transactional id.
func (r *run) fence(id string) error {
	for {
		err := txns.Fence(r.ctx, r.cl, id, int32(r.app.Timeout().Milliseconds()))
		if !errors.Is(err, kerr.ConcurrentTransactions) || !client.Sleep(r.ctx, 20*time.Millisecond) {
			return err
		}
	}
}

// producersOf returns the producers of a partition.
func (r *run) producersOf(at kadm.Partition, broker int32) ([]txns.Producer, error) {
	set := kadm.TopicsSet{}
	set.Add(at.Topic, at.Partition)
	list, refusals := txns.Producers(r.ctx, r.cl, set, broker)
	if len(refusals) > 0 {
		return nil, failure.WithMessage(refusals[0].Err, refusals[0].Message)
	}
	return list, nil
}

// describeProducers prints the producers of a partition.
func (r *run) describeProducers(at kadm.Partition, broker int32) error {
	list, err := r.producersOf(at, broker)
	if err != nil {
		from := "leader"
		if broker != txns.Leaders {
			from = fmt.Sprintf("broker %d", broker)
		}
		return failed(err, "Failed to describe producers for partition %s-%d on %s", at.Topic, at.Partition, from)
	}
	rows := [][]string{{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset"}}
	for _, p := range list {
		start := "None"
		if p.Start >= 0 {
			start = fmt.Sprint(p.Start)
		}
		rows = append(rows, []string{fmt.Sprint(p.ProducerID), fmt.Sprint(p.ProducerEpoch), fmt.Sprint(p.CoordinatorEpoch), fmt.Sprint(p.LastSequence), fmt.Sprint(p.LastTimestamp), start})
	}
	r.printf("%s", padded(rows))
	return nil
}

// abortTransaction ends a producer's transaction in one partition.
func (r *run) abortTransaction(at kadm.Partition, numbers map[string]int64) error {
	p := txns.Producer{Topic: at.Topic, Partition: at.Partition, ProducerID: numbers["producer-id"], ProducerEpoch: int32(numbers["producer-epoch"]), CoordinatorEpoch: int32(numbers["coordinator-epoch"])}
	if start, ok := numbers["start-offset"]; ok {
		list, err := r.producersOf(at, txns.Leaders)
		if err != nil {
			return failed(err, "Failed to validate producer state for partition %s-%d", at.Topic, at.Partition)
		}
		i := slices.IndexFunc(list, func(p txns.Producer) bool { return p.Start == start && start >= 0 })
		if i < 0 {
			return plainf("Could not find any open transactions starting at offset %d on partition %s-%d", start, at.Topic, at.Partition)
		}
		p = list[i]
	}
	if err := txns.Mark(r.ctx, r.cl, p, false); err != nil {
		return failed(err, "Failed to abort transaction AbortTransactionSpec(topicPartition=%s-%d, producerId=%d, producerEpoch=%d, coordinatorEpoch=%d)",
			at.Topic, at.Partition, p.ProducerID, p.ProducerEpoch, max(p.CoordinatorEpoch, 0))
	}
	return nil
}

// findHanging prints the transactions that no coordinator knows. It asks the leaders, even if a broker was named: with that, Java's tool asks
// a replica, which may be behind.
func (r *run) findHanging(at kadm.Partition, broker int32, idle time.Duration) error {
	var topics []string
	if at.Topic != "" {
		topics = []string{at.Topic}
	}
	found, err := r.cl.Admin.ListTopicsWithInternal(r.ctx, topics...)
	if err != nil {
		return failed(err, "Failed to list topics")
	}
	set, partitions := kadm.TopicsSet{}, 0
	for _, t := range found.Sorted() {
		if t.Err != nil {
			return failed(t.Err, "Failed to describe 1 topics")
		}
		for _, p := range t.Partitions.Sorted() {
			if (!r.has("partition") || p.Partition == at.Partition) && (broker == txns.Leaders || slices.Contains(p.Replicas, broker)) {
				set.Add(t.Topic, p.Partition)
				partitions++
			}
		}
	}
	open, refusals := txns.Examine(r.ctx, r.cl, set)
	if len(refusals) > 0 {
		of := "Optional.empty"
		if broker != txns.Leaders {
			of = fmt.Sprintf("Optional[%d]", broker)
		}
		return failed(failure.WithMessage(refusals[0].Err, refusals[0].Message), "Failed to describe producers for %d partitions on broker %s", partitions, of)
	}
	rows := [][]string{{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}}
	for _, o := range open {
		last := r.app.Time().Sub(time.UnixMilli(o.LastTimestamp))
		if o.Finding == txns.Hanging && last > idle {
			rows = append(rows, []string{o.Topic, fmt.Sprint(o.Partition), fmt.Sprint(o.ProducerID), fmt.Sprint(o.ProducerEpoch), fmt.Sprint(o.CoordinatorEpoch), fmt.Sprint(o.Start),
				fmt.Sprint(o.LastTimestamp), fmt.Sprint(int(last.Minutes()))})
		}
	}
	r.printf("%s", padded(rows))
	return nil
}
