package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/text"
)

// consoleProducerTool sends the lines of standard input.
func consoleProducerTool() tool {
	return tool{
		name: "kafka-console-producer", short: "Send lines as records, like kafka-console-producer.sh",
		about: "This tool helps to read data from standard input and publish it to Kafka.",
		example: `  seq 10 | klamm kafka-console-producer --bootstrap-server localhost:9092 --topic orders
  printf 'k:v\n' | klamm kafka-console-producer --bootstrap-server localhost:9092 --topic orders --reader-property parse.key=true --reader-property key.separator=:`,
		onParse: true, old: map[string]string{"broker-list": "bootstrap-server"},
		options: func(f *pflag.FlagSet) {
			f.String("topic", "", "The `topic` to send to.")
			f.Bool("sync", false, "Wait until each record is acknowledged before sending the next.")
			f.String("compression-codec", "none", "The `codec`: none, gzip, snappy, lz4 or zstd. Without an argument it is gzip.")
			f.String("request-required-acks", "-1", "The `acks` of requests: all, -1, 1 or 0.")
			f.Int64("timeout", 1000, "How many `milliseconds` to wait for more records of a batch.")
			f.Int32("request-timeout-ms", 1500, "How many `milliseconds` a request may take.")
			f.Int32("message-send-max-retries", 3, "The `number` of retries for a record.")
			f.Int64("max-memory-bytes", 32<<20, "How many `bytes` may wait to be sent.")
			f.Int64("metadata-expiry-ms", 300000, "How many `milliseconds` metadata is valid.")
			f.StringArray("reader-property", nil, "A `property` of the line reader, key=value: parse.key=false, parse.headers=false, ignore.error=false, key.separator=\\t, headers.delimiter=\\t, headers.separator=, headers.key.separator=: and null.marker, a text that stands for null. With keys and headers, a line is h1:v1,h2:v2, a tab, the key, a tab and the value.")
			f.String("reader-config", "", "A `file` of properties of the line reader.")
			f.StringArray("command-property", nil, "A `property` of the producer, key=value.")
			f.String("command-config", "", "A `file` of properties of the producer.")
			f.String("line-reader", "org.apache.kafka.tools.LineMessageReader", "The `class` that reads lines. Only the default is supported.")
			f.StringArray("property", nil, "Deprecated: use --reader-property.")
			f.StringArray("producer-property", nil, "Deprecated: use --command-property.")
			f.String("producer.config", "", "Deprecated: use --command-config.")
			f.Int32("batch-size", 0, "No effect.")
			f.Int32("max-partition-memory-bytes", 0, "No effect.")
			f.Int32("socket-buffer-size", 0, "No effect.")
			f.Int64("retry-backoff-ms", 0, "No effect.")
			f.Int64("max-block-ms", 0, "No effect.")
			optional(f, "compression-codec", "gzip")
		},
		run: runConsoleProducer,
	}
}

// runConsoleProducer is kafka-console-producer.
func runConsoleProducer(r *run) error {
	err := cmp.Or(
		r.need("topic"), r.rename("producer.config", "command-config"), r.rename("producer-property", "command-property"), r.rename("property", "reader-property"),
		r.checkBrokers(),
	)
	if err != nil {
		return err
	}
	reader, err := r.newLineReader()
	if err != nil {
		return err
	}
	props, err := r.clientProperties(r.all("command-property"))
	if err != nil {
		return err
	}
	props["client.id"] = cmp.Or(props["client.id"], "console-producer")
	for option, property := range map[string]string{
		"compression-codec": "compression.type", "timeout": "linger.ms", "request-required-acks": "acks", "request-timeout-ms": "request.timeout.ms",
		"message-send-max-retries": "retries", "max-memory-bytes": "buffer.memory", "metadata-expiry-ms": "metadata.max.age.ms",
	} {
		if _, ok := props[property]; !ok || r.has(option) || option == "compression-codec" {
			props[property] = r.text(option)
		}
	}
	cl, err := r.logIn(props, kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer cl.Close()
	return r.produceLines(cl, reader)
}

// produceLines sends the lines of standard input until it ends.
func (r *run) produceLines(cl *client.Client, reader *lineReader) error {
	in := text.NewJavaLines(r.app.In, records.MaxRecord)
	prompt := r.app.Interactive() && app.IsTerminal(r.app.Out)
	var mu sync.Mutex // guards standard error
	failed := func(rec *kgo.Record, err error) {
		if err == nil {
			return
		}
		size := func(b []byte) string {
			if b == nil {
				return "null"
			}
			return fmt.Sprintf("%d bytes", len(b))
		}
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(r.app.Err, "ERROR Error when sending message to topic %s with key: %s, value: %s with error: %s\n", rec.Topic, size(rec.Key), size(rec.Value), caused(err))
	}
	var fail error
	for fail == nil && r.ctx.Err() == nil {
		if prompt {
			fmt.Fprint(r.app.Out, ">")
		}
		line, err := in.Next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				fail = err
			}
			break
		}
		rec, err := reader.record(line)
		switch {
		case err != nil:
			fail = err
		case r.has("sync"):
			fail = cl.ProduceSync(r.ctx, rec).FirstErr()
		default:
			cl.Produce(r.ctx, rec, failed)
		}
	}
	fail = cmp.Or(fail, cl.Flush(context.WithoutCancel(r.ctx)))
	mu.Lock() // the command ends, and prints nothing more
	defer mu.Unlock()
	if fail != nil {
		return plainf("%s", caused(fail))
	}
	return nil
}

// lineReader turns lines into records.
type lineReader struct {
	topic                 string
	key, headers, lenient bool
	keyEnd, headersEnd    string
	headersSep            *regexp.Regexp
	headerKeyEnd          string
	null                  string // the marker for null
	hasNull               bool
	n                     int // number of the line, from 1
}

// newLineReader returns the reader that --reader-property and --reader-config describe.
func (r *run) newLineReader() (*lineReader, error) {
	if c := r.text("line-reader"); !strings.HasSuffix(c, "LineMessageReader") {
		return nil, plainf("java.lang.ClassNotFoundException: %s", c)
	}
	props, err := r.properties(r.text("reader-config"), r.all("reader-property"))
	if err != nil {
		return nil, err
	}
	separators := []string{"headers.delimiter", "headers.separator", "headers.key.separator", "key.separator"}
	for i, value := range []string{"\t", ",", ":", "\t"} {
		if _, ok := props[separators[i]]; !ok {
			props[separators[i]] = value
		}
	}
	l := &lineReader{
		topic: r.text("topic"), key: isTrue(props["parse.key"]), headers: isTrue(props["parse.headers"]), lenient: isTrue(props["ignore.error"]),
		keyEnd: props["key.separator"], headersEnd: props["headers.delimiter"], headerKeyEnd: props["headers.key.separator"],
	}
	l.null, l.hasNull = props["null.marker"]
	for i, name := range separators {
		for _, other := range separators[min(i+1, 3):3] {
			if props[name] == props[other] {
				return nil, plainf("org.apache.kafka.common.KafkaException: %s and %s may not be equal", name, other)
			}
		}
		if l.hasNull && props[name] == l.null {
			return nil, plainf("org.apache.kafka.common.KafkaException: null.marker and %s may not be equal", name)
		}
	}
	if l.headersSep, err = regexp.Compile(props["headers.separator"]); err != nil {
		return nil, plainf("java.util.regex.PatternSyntaxException: %s", err)
	}
	return l, nil
}

// isTrue reads a property that is true or false.
func isTrue(s string) bool { return strings.EqualFold(strings.TrimSpace(s), "true") }

// errorf returns an exception of the reader.
func (l *lineReader) errorf(format string, args ...any) error {
	return saysf("org.apache.kafka.common.KafkaException: "+format, args...)
}

// field returns the bytes of a field, nil if it is the marker for null.
func (l *lineReader) field(s string) []byte {
	if l.hasNull && s == l.null {
		return nil
	}
	return []byte(s)
}

// record turns a line into a record.
func (l *lineReader) record(line []byte) (*kgo.Record, error) {
	l.n++
	rec, rest := &kgo.Record{Topic: l.topic}, string(line)
	if l.headers {
		headers, after, ok := strings.Cut(rest, l.headersEnd)
		switch {
		case ok:
			rest = after
			if err := l.addHeaders(rec, headers); err != nil {
				return nil, err
			}
		case !l.lenient:
			return nil, l.errorf("No headers delimiter found on line number %d: '%s'", l.n, line)
		}
	}
	if l.key {
		key, after, ok := strings.Cut(rest, l.keyEnd)
		switch {
		case ok:
			rec.Key, rest = l.field(key), after
		case !l.lenient:
			return nil, l.errorf("No key separator found on line number %d: '%s'", l.n, rest)
		}
	}
	rec.Value = l.field(rest)
	return rec, nil
}

// addHeaders reads the headers of a line.
func (l *lineReader) addHeaders(rec *kgo.Record, s string) error {
	if l.field(s) == nil {
		return nil
	}
	for _, pair := range l.headersSep.Split(s, -1) {
		k, v, ok := strings.Cut(pair, l.headerKeyEnd)
		h := kgo.RecordHeader{Key: k}
		switch {
		case ok:
			h.Value = l.field(v)
		case !l.lenient:
			return l.errorf("No header key separator found in pair '%s' on line number %d", pair, l.n)
		}
		if l.field(k) == nil {
			return l.errorf("Header keys should not be equal to the null marker '%s' as they can't be null", l.null)
		}
		rec.Headers = append(rec.Headers, h)
	}
	return nil
}
