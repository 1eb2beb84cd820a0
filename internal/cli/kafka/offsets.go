package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
)

// getOffsetsTool prints offsets of partitions.
func getOffsetsTool() tool {
	return tool{
		name: "kafka-get-offsets", short: "Show the offsets of partitions, like kafka-get-offsets.sh",
		about: "An interactive shell for getting topic-partition offsets.",
		example: `  klamm kafka-get-offsets --bootstrap-server localhost:9092 --topic orders
  klamm kafka-get-offsets --bootstrap-server localhost:9092 --topic orders --time earliest
  klamm kafka-get-offsets --bootstrap-server localhost:9092 --topic-partitions 'orders:0-3,payments'`,
		prefix: "Error occurred: ", old: map[string]string{"broker-list": "bootstrap-server"},
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.String("topic-partitions", "", "The partitions, as comma-separated `topic:partitions`. The topic is a regular expression, the partitions are N, FROM-, -TO or FROM-TO (TO is excluded). Cannot be combined with --topic or --partitions.")
			f.String("topic", "", "The `topics`, as a regular expression. All topics if it is missing.")
			f.String("partitions", "", "The comma-separated `ids` of the partitions. All partitions if it is missing.")
			f.String("time", "latest", "Print the offset of the first record at or after this `timestamp`, or one of latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5) and earliest-pending-upload (-6).")
			f.Bool("exclude-internal-topics", false, "Leave out internal topics.")
		},
		run: runGetOffsets,
	}
}

// runGetOffsets is kafka-get-offsets.
func runGetOffsets(r *run) error {
	if err := cmp.Or(r.need("bootstrap-server"), r.checkBrokers()); err != nil {
		return err
	}
	if r.has("topic-partitions") && r.hasAny("topic", "partitions") {
		return saysf("--topic-partitions cannot be used with --topic or --partitions")
	}
	at, err := parseOffsetTime(r.text("time"))
	if err != nil {
		return err
	}
	wanted, err := r.partitionFilter()
	if err != nil {
		return err
	}
	if err := r.admin(); err != nil {
		return err
	}
	topics, err := r.cl.Admin.ListTopicsWithInternal(r.ctx)
	if err != nil {
		return err
	}
	var ask []string
	var partitions []kadm.PartitionDetail
	for _, t := range topics.Sorted() {
		found := slices.DeleteFunc(t.Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return !wanted(p) })
		if len(found) > 0 && !(t.IsInternal && r.has("exclude-internal-topics")) {
			ask, partitions = append(ask, t.Topic), append(partitions, found...)
		}
	}
	if len(ask) == 0 {
		return saysf("Could not match any topic-partitions with the specified filters")
	}
	// The special times are negative timestamps to the broker, and the client library passes them on.
	offsets, err := r.cl.Admin.ListOffsetsAfterMilli(r.ctx, at, ask...)
	var some *kadm.ShardErrors
	if err != nil && !errors.As(err, &some) {
		return err
	}
	for _, p := range partitions {
		o, ok := offsets.Lookup(p.Topic, p.Partition)
		if !ok {
			o.Err = cmp.Or(p.Err, err)
		}
		switch none := at >= 0 && o.Timestamp < 0; {
		case o.Err != nil:
			fmt.Fprintf(r.err, "Skip getting offsets for topic-partition %s-%d due to error: %s\n", p.Topic, p.Partition, caused(o.Err))
		case o.Offset >= 0 && !none:
			r.printf("%s:%d:%d\n", p.Topic, p.Partition, o.Offset)
		}
	}
	return nil
}

// parseOffsetTime reads --time.
func parseOffsetTime(s string) (int64, error) {
	special := []string{"latest", "earliest", "max-timestamp", "earliest-local", "latest-tiered", "earliest-pending-upload"}
	if i := slices.Index(special, s); i >= 0 {
		return int64(-1 - i), nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, saysf("Malformed time argument %s. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified long format timestamp", s)
	}
	return n, nil
}

// partitionFilter reads --topic-partitions, or --topic and --partitions.
func (r *run) partitionFilter() (func(kadm.PartitionDetail) bool, error) {
	if !r.has("topic-partitions") {
		match, err := topicFilter(r.text("topic"))
		if err != nil {
			return nil, err
		}
		ids := r.text("partitions")
		if ids != "" && !regexp.MustCompile(`^\d+(,\d+)*$`).MatchString(ids) {
			return nil, saysf("--partitions expects a comma separated list of numeric partition ids, but received: %s", ids)
		}
		return func(p kadm.PartitionDetail) bool {
			return match(p.Topic) && (ids == "" || slices.Contains(strings.Split(ids, ","), fmt.Sprint(p.Partition)))
		}, nil
	}
	form := regexp.MustCompile(`^([^:,]*)(?::(\d*)(-?)(\d*))?$`)
	var rules []func(kadm.PartitionDetail) bool
	for rule := range strings.SplitSeq(r.text("topic-partitions"), ",") {
		m := form.FindStringSubmatch(rule)
		if m == nil {
			return nil, saysf("Invalid rule specification: %s", rule)
		}
		match, err := topicFilter(m[1])
		if err != nil {
			return nil, err
		}
		from, _ := strconv.Atoi(m[2])
		to, err := strconv.Atoi(m[4])
		switch {
		case m[3] == "" && m[2] != "": // one partition
			to = from + 1
		case err != nil:
			to = math.MaxInt
		}
		rules = append(rules, func(p kadm.PartitionDetail) bool {
			return match(p.Topic) && int(p.Partition) >= from && int(p.Partition) < to
		})
	}
	return func(p kadm.PartitionDetail) bool {
		return slices.ContainsFunc(rules, func(rule func(kadm.PartitionDetail) bool) bool { return rule(p) })
	}, nil
}
