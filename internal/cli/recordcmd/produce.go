package recordcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
)

// Produce returns klamm produce.
func Produce(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "produce [TOPIC]", Short: "Produce records from standard input or files", Args: app.AtMostOne,
		Example: `  echo hello | klamm produce orders
  seq 1000 | klamm produce orders
  printf 'a\t1\nb\t2\n' | klamm produce orders -f '%k\t%v\n'
  klamm produce orders -k customer-7 -H source=shop < events.txt
  klamm produce orders --file orders.csv -f csv --key-column id
  echo hello | klamm produce orders.later --delay 5m
  klamm produce orders --encode < orders.jsonl   # as Avro, Protobuf or JSON Schema
  klamm consume orders -o start:end -f json | klamm produce copy -f json
  klamm produce orders -f json --file a.jsonl --file b.jsonl --dry-run`,
		Long: "Produce records from standard input or files. By default, every line is the value of a record.\n" +
			"Without TOPIC, the input must name the topic of each record.\n\n" +
			"-f csv turns each row into a JSON object, and -f array each element of a JSON array into a value.\n" +
			"-f json reads what klamm consume -f json writes. Any other text is a record format of franz-go and rpk:\n" +
			"  %k key, %v value, %h headers, %t topic, %p partition, %d timestamp in ms, %K %V %H lengths, \\t \\n",
	}
	f := c.Flags()
	p := producing{app: a}
	p.addInputFlags(c)
	f.Int32VarP(&p.partition, "partition", "p", -1, "partition of every record (default: from the input or the key)")
	f.BoolVar(&p.repartition, "repartition", false, "ignore the partitions in the input")
	f.StringVar(&p.timestamp, "timestamp", "", "timestamp of every record (default: from the input, or now)")
	f.BoolVar(&p.tombstone, "tombstone", false, "turn empty values into null, which deletes the key in a compacted topic")
	f.StringVar(&p.rate, "rate", "", "maximum number of records per second")
	client := NewProducerFlags(c, "", 10*time.Millisecond)
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			p.topic = args[0]
		}
		if err := p.check(c); err != nil {
			return err
		}
		opts, err := client.Options(c)
		if err != nil {
			return err
		}
		if err := p.openEncoders(c); err != nil {
			return err
		}
		if *dry {
			return p.dryRun(c, client)
		}
		return p.run(c, opts)
	}
	return c
}

// ProducerFlags holds the flags of a producer.
type ProducerFlags struct {
	// Codec and Acks are the values of --compression and --acks.
	Codec, Acks string

	partitioner, batch string
	noIdempotence      bool
	linger             *time.Duration
}

// NewProducerFlags adds the flags of a producer to a command. If codec is empty, the client properties choose the codec,
// with snappy as default.
func NewProducerFlags(c *cobra.Command, codec string, linger time.Duration) *ProducerFlags {
	p := &ProducerFlags{}
	f := c.Flags()
	f.StringVarP(&p.Codec, "compression", "z", codec, "compression codec: none, gzip, snappy, lz4 or zstd")
	f.Lookup("compression").DefValue = cmp.Or(codec, "snappy")
	f.StringVar(&p.Acks, "acks", "all", "replicas that must acknowledge a record: all, 1 or 0")
	f.BoolVar(&p.noIdempotence, "no-idempotence", false, "turn off idempotence; retries can then write duplicates")
	f.StringVar(&p.partitioner, "partitioner", "murmur2", "partitioner: murmur2 (like Java), crc32 (like librdkafka), fnv1a (like Sarama) or round-robin")
	f.StringVar(&p.batch, "batch-size", "", "maximum batch size before compression (default 1MiB)")
	p.linger = app.DurationFlag(c, "linger", linger, "how long to wait for more records in a batch")
	_ = c.RegisterFlagCompletionFunc("compression", app.CompleteValues("none", "gzip", "snappy", "lz4", "zstd"))
	_ = c.RegisterFlagCompletionFunc("acks", app.CompleteValues("all", "1", "0"))
	_ = c.RegisterFlagCompletionFunc("partitioner", app.CompleteValues("murmur2", "crc32", "fnv1a", "round-robin"))
	return p
}

// Options returns the client options. A record with a negative partition goes where the partitioner sends it, and any other
// record to its own partition.
func (p *ProducerFlags) Options(c *cobra.Command) ([]kgo.Opt, error) {
	opts := []kgo.Opt{kgo.ProducerLinger(*p.linger)}
	if p.Codec != "" {
		k, err := client.Codec(p.Codec)
		if err != nil {
			return nil, app.Usage(c, "--compression: %s", err)
		}
		opts = append(opts, kgo.ProducerBatchCompression(k))
	}
	switch p.Acks {
	case "all", "-1":
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()))
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()))
	default:
		return nil, app.Usage(c, "--acks %s: must be all, 1 or 0", p.Acks)
	}
	if p.noIdempotence || p.Acks == "1" || p.Acks == "0" {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	if p.batch != "" {
		n, err := humanize.ParseSize(p.batch)
		if err != nil || n < 1<<10 || n > 1<<30 {
			return nil, app.Usage(c, "--batch-size %s: must be from 1KiB to 1GiB", p.batch)
		}
		opts = append(opts, kgo.ProducerBatchMaxBytes(int32(n)))
	}
	part, err := p.newPartitioner(c)
	return append(opts, kgo.RecordPartitioner(records.KeepPartitions(part))), err
}

// newPartitioner returns the partitioner for records without a partition.
func (p *ProducerFlags) newPartitioner(c *cobra.Command) (kgo.Partitioner, error) {
	keyed := func(hash func([]byte) uint32) kgo.Partitioner {
		return kgo.UniformBytesPartitioner(64<<10, true, true, func(key []byte, n int) int { return int(hash(key) % uint32(n)) })
	}
	switch p.partitioner {
	case "murmur2":
		return kgo.UniformBytesPartitioner(64<<10, true, true, nil), nil
	case "crc32":
		return keyed(crc32.ChecksumIEEE), nil
	case "fnv1a":
		return kgo.UniformBytesPartitioner(64<<10, true, true, kgo.SaramaCompatHasher(func(key []byte) uint32 {
			h := fnv.New32a()
			_, _ = h.Write(key)
			return h.Sum32()
		})), nil
	case "round-robin":
		return kgo.RoundRobinPartitioner(), nil
	}
	return nil, app.Usage(c, "--partitioner %s: must be murmur2, crc32, fnv1a or round-robin", p.partitioner)
}

// chosen is the partition of a record that the partitioner places.
const chosen = int32(-1)

// producing is one run of produce.
type producing struct {
	app         *app.App
	topic       string
	queue       string // the queue that topic belongs to, or ""
	layout      string
	files       []string
	key         string
	keyed       bool
	partition   int32
	repartition bool
	headers     []string
	timestamp   string
	tombstone   bool
	binary      bool
	rate        string
	table       *tableFlags
	delay       *delayFlags
	ids         *idFlags
	ttl         ttlFlag

	base   kgo.Record
	time   time.Time // of every record; zero for none
	perSec float64   // 0 for no limit
	client *client.Client
	read   int64

	encodings []*encodeFlags
	encoders  []*subjects.Encoder
}

// addInputFlags adds the flags that say what the records are.
func (p *producing) addInputFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&p.layout, "format", "f", `%v\n`,
		`input format: json, csv, array, or a text such as %k\t%v\n (default "%v\n")`)
	f.Lookup("format").DefValue = "" // pflag would double the backslash
	_ = c.RegisterFlagCompletionFunc("format", app.CompleteValues("json", records.CSV, records.Array, `%v\n`, `%k\t%v\n`))
	f.StringArrayVar(&p.files, "file", nil, "input file, or - for standard input (repeatable; default: standard input)")
	f.StringVarP(&p.key, "key", "k", "", "key of every record")
	f.StringArrayVarP(&p.headers, "header", "H", nil, "header of every record, as key=value (repeatable)")
	f.BoolVar(&p.binary, "binary", false, "keep byte order marks, UTF-16 and CRLF in lines as they are")
	p.table = newTableFlags(c)
	p.delay = newDelayFlags(c)
	p.ids = newIDFlags(c)
	p.encodings = []*encodeFlags{
		newEncodeFlags(p.app, c, schema.Key, "encode-key", "key-"),
		newEncodeFlags(p.app, c, schema.Value, "encode", ""),
	}
	p.app.RegistryFlag(c)
}

// openEncoders finds the schemas that the flags ask for.
func (p *producing) openEncoders(c *cobra.Command) error {
	for _, flags := range p.encodings {
		encoder, err := flags.encoder(p.app, c, p.topic, p.queue)
		if err != nil {
			return err
		}
		if encoder != nil {
			p.encoders = append(p.encoders, encoder)
		}
		if encoder != nil && p.layout == records.CSV {
			p.table.Fields = encoder.FieldKinds(p.topic) // the encoder of values comes last
		}
	}

	return nil
}

// check validates and parses the flags.
func (p *producing) check(c *cobra.Command) error {
	if p.partition < -1 {
		return app.Usage(c, "-p %d: must be 0 or more", p.partition)
	}
	if p.topic == "" && p.layout != "json" && !strings.Contains(strings.ReplaceAll(p.layout, "%%", ""), "%t") {
		return app.Usage(c, "TOPIC is missing")
	}
	if err := p.table.check(c, p.layout); err != nil {
		return err
	}
	if err := p.delay.check(c, p.topic, p.app.Time()); err != nil {
		return err
	}
	if err := cmp.Or(p.ids.check(c), p.ttl.check(c)); err != nil {
		return err
	}
	p.keyed = c.Flags().Changed("key")
	if p.keyed {
		p.base.Key = []byte(p.key)
	}
	for _, h := range p.headers {
		k, v, ok := strings.Cut(h, "=")
		if !ok || k == "" {
			return app.Usage(c, "-H %s: expected key=value", h)
		}
		p.base.Headers = append(p.base.Headers, kgo.RecordHeader{Key: k, Value: []byte(v)})
	}
	if p.timestamp != "" {
		t, err := humanize.ParseTime(p.timestamp, p.app.Time())
		if err != nil {
			return app.Usage(c, "--timestamp %s: %s", p.timestamp, err)
		}
		p.time = t
	}
	var err error
	if p.perSec, err = ParseRate(p.rate); err != nil {
		return app.Usage(c, "--rate %s: %s", p.rate, err)
	}
	if _, err := records.NewSource(strings.NewReader(""), records.SourceOptions{Layout: p.layout}); err != nil {
		return app.Usage(c, "-f %s: %s", p.layout, err)
	}
	for _, f := range p.files {
		if _, err := os.Stat(f); f != "-" && errors.Is(err, fs.ErrNotExist) {
			return failure.NotFound("file", f, "")
		}
	}
	return nil
}

// ParseRate parses a number of records per second: 100, 100/s or 0.5. The rate of "" is 0, which means no limit.
func ParseRate(s string) (float64, error) {
	if s == "" {
		return 0, nil
	}
	n, err := strconv.ParseFloat(strings.TrimSuffix(s, "/s"), 64)
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return 0, errors.New("expected a number of records per second, such as 100")
	}
	return n, nil
}

// Pace waits until record number n is due, at perSec records per second since began. It returns false if ctx ends first. If
// perSec is 0, it does not wait.
func Pace(ctx context.Context, began time.Time, n int64, perSec float64) bool {
	if perSec == 0 {
		return true
	}
	due := began.Add(time.Duration(float64(n) / perSec * float64(time.Second)))
	if d := time.Until(due); d > time.Millisecond {
		return client.Sleep(ctx, d)
	}
	return true
}

// prepare applies the flags to a record of the input.
func (p *producing) prepare(in *records.JSONRecord) (*kgo.Record, error) {
	r := &in.Record
	switch {
	case p.topic != "":
		r.Topic = p.topic
	case r.Topic == "":
		return nil, fmt.Errorf("record %d has no topic, and neither does the command line", p.read)
	}
	switch {
	case p.partition >= 0:
		r.Partition = p.partition
	case p.repartition || !in.HasPartition:
		r.Partition = chosen
	}
	if p.keyed {
		r.Key, in.KeyQuoted = p.base.Key, false
	}
	if p.tombstone && len(r.Value) == 0 {
		r.Value = nil
	}
	if !p.time.IsZero() {
		r.Timestamp = p.time
	}
	r.Headers = append(r.Headers, p.base.Headers...)
	p.delay.apply(r)
	p.ttl.apply(r)
	if err := p.ids.apply(r); err != nil {
		return nil, failure.Input(err, "record %d has no id", p.read)
	}
	return r, nil
}

// each reads the input until ctx ends, and passes every record to write.
func (p *producing) each(ctx context.Context, write func(*kgo.Record) error) error {
	if p.ids.id != "" {
		return writeOnly(ctx, p.readAll, write)
	}
	return p.readAll(ctx, write)
}

// readAll is each for any number of records.
func (p *producing) readAll(ctx context.Context, write func(*kgo.Record) error) error {
	if len(p.files) == 0 {
		return p.eachOf(ctx, "-", write)
	}
	for _, name := range p.files {
		if err := p.eachOf(ctx, name, write); err != nil {
			return err
		}
	}
	return nil
}

// eachOf is each for one file.
func (p *producing) eachOf(ctx context.Context, name string, write func(*kgo.Record) error) (err error) {
	in, where := p.app.In, "standard input"
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		in, where = f, name
	}
	note := func(format string, args ...any) { p.app.Say("%s: %s", where, fmt.Sprintf(format, args...)) }
	encodes := len(p.encoders) > 0
	if p.layout == `%v\n` && strings.EqualFold(filepath.Ext(name), ".csv") {
		note("each line is a record; -f csv makes a JSON object of each row")
	}

	options := records.SourceOptions{
		Layout: p.layout, Table: p.table.ReadOptions, Arrays: true, Binary: p.binary, Note: note,
	}
	in = Interruptible(ctx, in)
	src, err := records.NewSource(in, options)
	if err != nil {
		return err
	}
	defer src.Close()

	hasJSONLines := p.layout == `%v\n` && (encodes || isJSONLines(name) && !p.binary)
	checker := lineChecker{note: note}
	defer checker.finish()

	// With a topic, the encoders have their schemas, and so may be shared.
	_, isFile := in.(regularFile)
	round := encodingRound{producing: p, where: where, write: write, waits: isFile && p.topic != "" && p.perSec == 0}
	defer func() { err = cmp.Or(round.flush(ctx), err) }() // the records that wait came before the error

	for err == nil {
		var read *records.JSONRecord
		if read, err = src.Next(); err != nil {
			if err == io.EOF || errors.Is(err, context.Canceled) {
				return nil
			}
			return fmt.Errorf("%s, %w", where, err)
		}
		if hasJSONLines && !p.tombstone && len(bytes.TrimSpace(read.Value)) == 0 {
			continue // a blank line between lines of JSON
		}
		if hasJSONLines && !encodes && len(read.Value) > 0 {
			checker.check(read.Value, src.Position)
		}
		p.read++
		var r *kgo.Record
		if r, err = p.prepare(read); err != nil {
			return err
		}
		if encodes {
			err = round.add(ctx, read, src.Position())
		} else {
			err = write(r)
		}
	}
	return err
}

// run writes all input.
func (p *producing) run(c *cobra.Command, opts []kgo.Opt) error {
	a, ctx := p.app, c.Context()
	if !p.delay.isSet() && p.queue == "" { // a topic that the broker creates is neither a delay topic nor a queue
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	cl, err := a.Client(ctx, c, opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	p.client = cl
	if err := p.checkTopic(ctx, cl); err != nil {
		return err
	}
	p.announce(ctx)
	var bar *app.Progress
	if app.IsTerminal(a.In) && len(p.files) == 0 { // without a progress line, which would overwrite what is typed
		a.Say("type one record per line; press Ctrl-D at the end")
	} else {
		bar = a.Progress("written", 0)
	}
	began := time.Now()
	w := records.NewWriter(ctx, cl, bar.Add, a.Say)
	in := p.each(ctx, func(r *kgo.Record) error {
		Pace(ctx, began, p.read-1, p.perSec)
		w.Write(r, nil)
		return w.Err()
	})
	w.Flush()
	w.Close()
	bar.Done()
	to := cmp.Or(p.topic, "the topics in the input")
	if f := w.Failure(to); f != nil {
		return f
	}
	records, bytes := w.Written()
	if p.queue != "" {
		a.Say("sent %s to queue %s", humanize.Count(records, "job"), p.queue)
	} else {
		a.Say("%s", app.Summary(records, bytes, " written to "+to, time.Since(began)))
	}
	switch {
	case in == nil:
		return nil
	case records == 0:
		return p.unreadable(in, "; nothing was written")
	}
	return p.unreadable(in, "; the records before it were written")
}

// checkTopic refuses a topic that is not the queue or the delay topic that the command needs.
func (p *producing) checkTopic(ctx context.Context, cl *client.Client) error {
	if p.queue != "" {
		if err := queues.Check(ctx, cl, p.queue); err != nil {
			return err
		}
	}

	if err := p.ttl.checkCluster(ctx, cl); err != nil {
		return err
	}

	err := p.delay.checkTopic(ctx, cl, p.topic)
	if err != nil && p.queue != "" && failure.From(err).Code == failure.CodeAuth {
		return nil // a sender need not be allowed to see how a queue is set up
	}
	return err
}

// unreadable returns the failure for input that does not match its format.
func (p *producing) unreadable(err error, more string) *failure.Error {
	if f, ok := errors.AsType[*failure.Error](err); ok {
		f.What += more
		return f
	}
	f := failure.Input(err, "the input does not have the format %s%s", p.layout, more)
	f.Try = "klamm produce --help"
	if _, tooLarge := errors.AsType[*text.LimitError](err); tooLarge {
		f.What, f.Try = "the input has a record that is too large"+more, "-f with the format that separates its records"
	}
	return f
}

// announce warns that a topic does not exist: a broker may create one for any misspelt name.
func (p *producing) announce(ctx context.Context) {
	if p.topic == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, p.app.Timeout())
	defer cancel()
	found, err := p.client.Admin.ListTopicsWithInternal(ctx, p.topic)
	if err == nil && errors.Is(found[p.topic].Err, kerr.UnknownTopicOrPartition) {
		more := ""
		if f := client.MissingTopic(ctx, p.client, p.topic); strings.HasPrefix(f.Try, "did you mean") {
			more, _, _ = strings.Cut("; "+f.Try, "?")
			more += "?"
		}
		p.app.Say("topic %s does not exist yet; the broker creates it if auto.create.topics.enable is on%s", p.topic, more)
	}
}

// dryRun reads the input, and prints how many records would go to which partitions.
func (p *producing) dryRun(c *cobra.Command, flags *ProducerFlags) error {
	a := p.app
	free, err := flags.newPartitioner(c)
	if err != nil {
		return err
	}
	type tally struct {
		records, bytes, spread int64
		partitions             map[int32]int64
		size                   int
		by                     kgo.TopicBackupPartitioner
	}
	topics := map[string]*tally{}
	cl, err := a.Client(c.Context(), c)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := p.checkTopic(c.Context(), cl); err != nil {
		return err
	}
	err = p.each(c.Context(), func(r *kgo.Record) error {
		t := topics[r.Topic]
		if t == nil {
			t = &tally{partitions: map[int32]int64{}, by: records.KeepPartitions(free).ForTopic(r.Topic).(kgo.TopicBackupPartitioner)}
			ctx, cancel := context.WithTimeout(c.Context(), a.Timeout())
			found, err := cl.Admin.ListTopicsWithInternal(ctx, r.Topic)
			cancel()
			if err != nil {
				return failure.Wrap(err, "could not look up topic %s", r.Topic)
			}
			t.size = len(found[r.Topic].Partitions)
			topics[r.Topic] = t
		}
		t.records++
		t.bytes += int64(len(r.Key) + len(r.Value))
		switch {
		case r.Partition >= 0 && t.size > 0 && int(r.Partition) >= t.size:
			f := failure.NotFound("partition", fmt.Sprintf("%d of topic %s", r.Partition, r.Topic), "--repartition, which ignores the partitions of the input")
			f.Why = fmt.Sprintf("record %d of the input names it", p.read)
			return f
		case r.Partition >= 0:
			t.partitions[r.Partition]++
		case t.size > 0 && (records.PlacingID(r) != nil || r.Key != nil && flags.partitioner != "round-robin"):
			t.partitions[int32(t.by.PartitionByBackup(r, t.size, nil))]++
		default:
			t.spread++
		}
		return nil
	})
	var f *failure.Error
	switch {
	case c.Context().Err() != nil:
		return failure.From(c.Context().Err())
	case errors.As(err, &f):
		return f
	case err != nil:
		return p.unreadable(err, "")
	}
	for _, n := range slices.Sorted(maps.Keys(topics)) {
		t := topics[n]
		s := fmt.Sprintf("would write %s (%s) to %s", humanize.Count(t.records, "record"), humanize.Bytes(t.bytes), n)
		if t.size == 0 {
			s += ", which does not exist yet"
		}
		parts := client.Map(slices.Sorted(maps.Keys(t.partitions)), func(i int32) string { return fmt.Sprintf("%d: %d", i, t.partitions[i]) })
		if t.spread > 0 {
			parts = append(parts, fmt.Sprintf("spread: %d", t.spread))
		}
		a.Say("%s (%s)", s, strings.Join(parts, ", "))
	}
	if len(topics) == 0 {
		a.Say("would write 0 records")
	}
	return nil
}
