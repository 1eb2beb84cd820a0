package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
)

// consoleConsumerTool prints records.
func consoleConsumerTool() tool {
	return tool{
		name: "kafka-console-consumer", short: "Print records, like kafka-console-consumer.sh",
		about: "This tool helps to read data from Kafka topics and outputs it to standard output.",
		example: `  klamm kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning
  klamm kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning --max-messages 10 --formatter-property print.key=true
  klamm kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --partition 0 --offset 5 --timeout-ms 1000`,
		onParse: true, old: map[string]string{"whitelist": "include"},
		options: func(f *pflag.FlagSet) {
			f.String("topic", "", "The `topic` to read.")
			f.String("include", "", "The `topics` to read, as a regular expression.")
			f.Int32("partition", 0, "The `partition` to read, from --offset on.")
			f.String("offset", "latest", "The `offset` to start at: a number, earliest or latest.")
			f.String("group", "", "The consumer `group` to join, which remembers its offsets.")
			f.Bool("from-beginning", false, "Start at the first record if the group has no offset yet, and not at the end.")
			f.Int64("max-messages", -1, "Stop after this `number` of records.")
			f.Int64("timeout-ms", -1, "Stop if no record arrives for this many `milliseconds`.")
			f.String("isolation-level", "read_uncommitted", "With the `level` read_committed, leave out records of transactions that are not committed.")
			f.StringArray("formatter-property", nil, "A `property` of the formatter, key=value: print.timestamp, print.key, print.offset, print.epoch, print.partition, print.headers and print.value are true or false; key.separator, line.separator, headers.separator and null.literal are texts; key.deserializer, value.deserializer and headers.deserializer are Java classes.")
			f.String("formatter-config", "", "A `file` of properties of the formatter.")
			f.String("formatter", "org.apache.kafka.tools.consumer.DefaultMessageFormatter", "The `class` that prints records: DefaultMessageFormatter, LoggingMessageFormatter or NoOpMessageFormatter.")
			f.String("key-deserializer", "", "The Java `class` that reads keys.")
			f.String("value-deserializer", "", "The Java `class` that reads values.")
			f.Bool("skip-message-on-error", false, "Continue after a record that cannot be printed.")
			f.Bool("enable-systest-events", false, "Print shutdown_complete at the end.")
			f.StringArray("command-property", nil, "A `property` of the consumer, key=value.")
			f.String("command-config", "", "A `file` of properties of the consumer.")
			f.StringArray("property", nil, "Deprecated: use --formatter-property.")
			f.StringArray("consumer-property", nil, "Deprecated: use --command-property.")
			f.String("consumer.config", "", "Deprecated: use --command-config.")
		},
		run: runConsoleConsumer,
	}
}

// runConsoleConsumer is kafka-console-consumer.
func runConsoleConsumer(r *run) error {
	if err := r.checkConsumer(); err != nil {
		return err
	}
	props, err := r.clientProperties(r.all("command-property"))
	if err != nil {
		return err
	}
	group, err := r.consumerGroup(props)
	if err != nil {
		return err
	}
	props["client.id"] = cmp.Or(props["client.id"], "console-consumer")
	// Java's default. With the library's five seconds, a partition that is ready later waits behind the fetch of an empty one.
	props["fetch.max.wait.ms"] = cmp.Or(props["fetch.max.wait.ms"], "500")
	if props["isolation.level"] == "" || r.has("isolation-level") {
		props["isolation.level"] = r.text("isolation-level")
	}
	start, reset, err := r.startOffset(props["auto.offset.reset"])
	if err != nil {
		return err
	}
	form, err := r.formatter()
	if err != nil {
		return usagef("%s", err)
	}
	opts := []kgo.Opt{kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1), kgo.ConsumeResetOffset(reset)}
	switch {
	case r.has("partition"):
		opts = append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.text("topic"): {int32(r.number("partition")): start}}))
	case r.has("include"):
		opts = append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics("^(?:"+r.text("include")+")$"))
	default:
		opts = append(opts, kgo.ConsumeTopics(r.text("topic")))
	}
	commits := group != "" && props["enable.auto.commit"] != "false"
	if group != "" {
		opts = append(opts, kgo.ConsumerGroup(group), kgo.BlockRebalanceOnPoll(), kgo.AutoCommitMarks())
	}
	if commits && reset != kgo.NoResetOffset() {
		opts = append(opts, kgo.OnPartitionsAssigned(markStart(reset)))
	}
	cl, err := r.logIn(props, opts...)
	if err != nil {
		return err
	}
	defer cl.CloseAllowingRebalance()
	n, err := r.consume(cl, form, commits)
	if commits {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), 10*time.Second)
		defer cancel()
		err = cmp.Or(err, cl.CommitMarkedOffsets(ctx))
	}
	fmt.Fprintf(r.err, "Processed a total of %d messages\n", n)
	if r.has("enable-systest-events") {
		r.println("shutdown_complete")
	}
	if err == nil && r.ctx.Err() != nil {
		return app.Said(130)
	}
	return err
}

// checkConsumer rejects the command lines that Java's tool rejects.
func (r *run) checkConsumer() error {
	if err := r.oneOf("topic", "include"); err != nil {
		return err
	}
	switch {
	case r.has("partition") && !r.has("topic"):
		return usagef("The topic is required when partition is specified.")
	case r.has("partition") && r.has("from-beginning") && r.has("offset"):
		return usagef("Options from-beginning and offset cannot be specified together.")
	case !r.has("partition") && r.has("offset"):
		return usagef("The partition is required when offset is specified.")
	}
	return cmp.Or(r.need("bootstrap-server"), r.rename("consumer-property", "command-property"), r.rename("consumer.config", "command-config"), r.rename("property", "formatter-property"))
}

// consumerGroup returns the group of --group or of the properties, which must agree.
func (r *run) consumerGroup(props map[string]string) (string, error) {
	named, other := r.text("group"), props["group.id"]
	delete(props, "group.id")
	switch group := cmp.Or(named, other); {
	case named != "" && other != "" && named != other:
		return "", usagef("The group ids provided in different places (directly using '--group', via '--consumer-property', or via '--consumer.config') do not match. Detected group ids: '%s', '%s'", named, other)
	case group != "" && r.has("partition"):
		return "", usagef("Options group and partition cannot be specified together.")
	default:
		return group, nil
	}
}

// startOffset returns where to start in --partition, and where a group without an offset starts. property is
// auto.offset.reset.
func (r *run) startOffset(property string) (start, reset kgo.Offset, err error) {
	reset = kgo.NewOffset().AtEnd()
	switch {
	case r.has("from-beginning") && property != "" && property != "earliest":
		return start, reset, plainf("Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove one option", property)
	case r.has("from-beginning"), property == "earliest":
		reset = kgo.NewOffset().AtStart()
	case property == "none":
		reset = kgo.NoResetOffset()
	}
	s := r.text("offset")
	n, err := strconv.ParseInt(s, 10, 64)
	switch {
	case r.has("from-beginning"), strings.EqualFold(s, "earliest"):
		return kgo.NewOffset().AtStart(), reset, nil
	case strings.EqualFold(s, "latest"):
		return kgo.NewOffset().AtEnd(), reset, nil
	case err != nil || n < 0:
		return start, reset, usagef("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.", s)
	}
	return kgo.NewOffset().At(n), reset, nil
}

// markStart returns a callback that marks a member's start offsets for committing, in assigned partitions that
// have no committed offset. Like Java's consumer, the member then commits them even if it reads nothing.
func markStart(reset kgo.Offset) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(ctx context.Context, cl *kgo.Client, assigned map[string][]int32) {
		adm := kadm.NewClient(cl)
		list := adm.ListEndOffsets
		if reset == kgo.NewOffset().AtStart() {
			list = adm.ListStartOffsets
		}
		group, _ := cl.GroupMetadata()
		committed, err := adm.FetchOffsets(ctx, group)
		if err != nil || len(assigned) == 0 {
			return
		}
		starts, err := list(ctx, slices.Collect(maps.Keys(assigned))...)
		if err != nil {
			return
		}
		marks := map[string]map[int32]kgo.EpochOffset{}
		for topic, partitions := range assigned {
			marks[topic] = map[int32]kgo.EpochOffset{}
			for _, p := range partitions {
				start, ok := starts.Lookup(topic, p)
				if c, known := committed.Lookup(topic, p); ok && start.Err == nil && !(known && c.At >= 0) {
					marks[topic][p] = kgo.EpochOffset{Epoch: -1, Offset: start.Offset}
				}
			}
		}
		cl.MarkCommitOffsets(marks)
	}
}

// consume prints records until there are enough, none arrives for too long, or the run ends.
func (r *run) consume(cl *client.Client, form *formatter, marks bool) (n int64, err error) {
	most, timeout := r.number("max-messages"), r.number("timeout-ms")
	for most < 0 || n < most {
		ctx, cancel := r.ctx, func() {}
		if timeout >= 0 {
			ctx, cancel = context.WithTimeout(r.ctx, time.Duration(timeout)*time.Millisecond)
		}
		fetches := cl.PollFetches(ctx)
		ended := ctx.Err() != nil
		cancel()
		fail := fatal(fetches)
		for it := fetches.RecordIter(); !it.Done() && fail == nil && (most < 0 || n < most); {
			rec := it.Next()
			n++
			if ferr := form.write(r.out, rec); ferr != nil && !r.has("skip-message-on-error") {
				fail = ferr
			}
			if marks {
				cl.MarkCommitRecords(rec)
			}
		}
		cl.AllowRebalance()
		if err := r.out.Flush(); err != nil {
			fmt.Fprintln(r.app.Err, "Unable to write to standard out, closing consumer.")
			return n, nil
		}
		if fail != nil || ended && fetches.NumRecords() == 0 || r.ctx.Err() != nil {
			return n, fail
		}
	}
	return n, nil
}

// fatal returns the first error that ends reading. Java's consumer continues after all others.
func fatal(fetches kgo.Fetches) (fail error) {
	fetches.EachError(func(_ string, _ int32, err error) {
		for _, k := range []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.SaslAuthenticationFailed, kerr.InvalidTopicException, kerr.FencedInstanceID, kerr.InvalidGroupID, kerr.InconsistentGroupProtocol} {
			if errors.Is(err, k) {
				fail = cmp.Or(fail, err)
			}
		}
	})
	return fail
}

// formatter prints records as Java's DefaultMessageFormatter does.
type formatter struct {
	props              map[string]string
	silent             bool
	key, value, header func([]byte) (string, error)
}

// formatter returns the formatter that the command line describes.
func (r *run) formatter() (*formatter, error) {
	class := r.text("formatter")
	switch class[strings.LastIndexAny(class, ".$")+1:] {
	case "DefaultMessageFormatter", "LoggingMessageFormatter", "NoOpMessageFormatter":
	default:
		return nil, saysf("%s", class)
	}
	props := map[string]string{"print.value": "true", "key.separator": "\t", "line.separator": "\n", "headers.separator": ",", "null.literal": "null"}
	given, err := r.properties(r.text("formatter-config"), r.all("formatter-property"))
	if err != nil {
		return nil, err
	}
	maps.Copy(props, given)
	key := cmp.Or(r.text("key-deserializer"), props["key.deserializer"])
	value := cmp.Or(r.text("value-deserializer"), props["value.deserializer"])
	return &formatter{
		props: props, silent: strings.HasSuffix(class, "NoOpMessageFormatter"),
		key: deserializer(key), value: deserializer(value), header: deserializer(props["headers.deserializer"]),
	}, nil
}

// write prints a record.
func (f *formatter) write(w io.Writer, rec *kgo.Record) error {
	if f.silent {
		return nil
	}
	var fields []string
	var fail error
	add := func(name string, text func() string) {
		if isTrue(f.props["print."+name]) {
			fields = append(fields, text())
		}
	}
	decode := func(b []byte, as func([]byte) (string, error)) string {
		if b == nil {
			b = []byte(f.props["null.literal"])
		}
		s, err := as(b)
		fail = cmp.Or(fail, err)
		return s
	}
	add("timestamp", func() string {
		switch rec.Attrs.TimestampType() {
		case 0:
			return fmt.Sprintf("CreateTime:%d", rec.Timestamp.UnixMilli())
		case 1:
			return fmt.Sprintf("LogAppendTime:%d", rec.Timestamp.UnixMilli())
		}
		return "NO_TIMESTAMP"
	})
	add("partition", func() string { return fmt.Sprintf("Partition:%d", rec.Partition) })
	add("offset", func() string { return fmt.Sprintf("Offset:%d", rec.Offset) })
	add("delivery", func() string { return "Delivery:NOT_PRESENT" })
	add("epoch", func() string { return "Epoch:NOT_PRESENT" })
	add("headers", func() string {
		all := client.Map(rec.Headers, func(h kgo.RecordHeader) string { return h.Key + ":" + decode(h.Value, f.header) })
		return cmp.Or(strings.Join(all, f.props["headers.separator"]), "NO_HEADERS")
	})
	add("key", func() string { return decode(rec.Key, f.key) })
	add("value", func() string { return decode(rec.Value, f.value) })
	if fail != nil || len(fields) == 0 {
		return fail
	}
	_, err := io.WriteString(w, strings.Join(fields, f.props["key.separator"])+f.props["line.separator"])
	return err
}

// deserializer returns a function that turns bytes into text as one of Java's classes does. Without a class, the bytes
// are the text.
func deserializer(class string) func([]byte) (string, error) {
	name := class[strings.LastIndexByte(class, '.')+1:]
	sizes := map[string]int{"LongDeserializer": 8, "IntegerDeserializer": 4, "ShortDeserializer": 2, "DoubleDeserializer": 8, "FloatDeserializer": 4, "BooleanDeserializer": 1}
	return func(b []byte) (string, error) {
		if size, ok := sizes[name]; ok && len(b) != size {
			return "", saysf("org.apache.kafka.common.errors.SerializationException: Size of data received by %s is not %d", name, size)
		}
		switch name {
		case "LongDeserializer":
			return fmt.Sprint(int64(binary.BigEndian.Uint64(b))), nil
		case "IntegerDeserializer":
			return fmt.Sprint(int32(binary.BigEndian.Uint32(b))), nil
		case "ShortDeserializer":
			return fmt.Sprint(int16(binary.BigEndian.Uint16(b))), nil
		case "DoubleDeserializer":
			return config.FormatDouble(math.Float64frombits(binary.BigEndian.Uint64(b)), 64), nil
		case "FloatDeserializer":
			return config.FormatDouble(float64(math.Float32frombits(binary.BigEndian.Uint32(b))), 32), nil
		case "BooleanDeserializer":
			return fmt.Sprint(b[0] != 0), nil
		}
		return string(b), nil
	}
}
