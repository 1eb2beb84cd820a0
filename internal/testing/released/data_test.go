package released

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
)

// releases maps each release to its commit.
var releases = map[string]string{
	"0.2": "74a86f7", "0.3": "75e7403", "0.4": "b132ff9", "0.5": "f490200", "0.6": "824f3b2", "0.7": "84dff92",
}

// endings are the ways in which a recorded node was stopped.
var endings = map[string]os.Signal{"stopped": syscall.SIGTERM, "killed": os.Kill}

// contentsFile, in an archive beside the log directory, has what the release itself served.
const contentsFile = "contents.txt"

// TestTheDataOfEachReleaseOpensWhole starts a node on what each release left, and expects to be served what that release served.
func TestTheDataOfEachReleaseOpensWhole(t *testing.T) {
	t.Parallel()
	recording{since: "0.2", write: (*program).writeData}.each(t, (*program).openData)
}

// unpack returns a program whose directory has the files of an archive.
func unpack(t *testing.T, archive string) *program {
	p := newProgram(t)
	files, err := zip.OpenReader(archive)
	must(t, err)
	defer files.Close()
	must(t, os.CopyFS(p.dir, files))
	return p
}

// staysOff has the settings by which the controller keeps off what a release did not have.
var staysOff = map[string]string{
	"0.2": noBalancer + noPoints,
	"0.3": noBalancer + noPoints,
	"0.4": noBalancer + noPoints,
	"0.5": noPoints,
}

const (
	noBalancer = `config of "": klamm.balancer.enable=false` + "\n"
	noPoints   = `config of "": klamm.backup.scope=none` + "\n"
)

func (p *program) openData() {
	t := p.t
	want := p.read(contentsFile) + staysOff[p.release]
	for _, when := range []string{"at the first start", "after this version was killed"} {
		stop := p.start()
		got := p.contents()
		for line := range strings.Lines(want) {
			if strings.HasPrefix(line, "txn ") {
				continue // a node forgets a transactional id after a week, and no setting keeps it for years
			}
			if i := slices.Index(got, strings.TrimSuffix(line, "\n")); i >= 0 {
				got = slices.Delete(got, i, i+1)
			} else {
				t.Errorf("%s, this is missing: %s", when, line)
			}
		}
		if len(got) > 0 {
			t.Errorf("%s, there is more: %q", when, got)
		}
		stop(os.Kill)
	}
	p.start()

	// The coordinator has to load the recorded transactions before it can serve their id again.
	cl := p.client(kgo.TransactionalID("payer"))
	must(t, cl.BeginTransaction())
	written, err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("new")}).First()
	if err != nil || written.Offset != ordersPerPartition {
		t.Errorf("the next record has offset %d: %v", written.Offset, err)
	}
	must(t, kgotxn.End(t.Context(), cl, true))
}

func (p *program) writeData(ending os.Signal) {
	stop := p.start()
	p.fill()
	contents := p.contents()
	stop(ending)
	p.write(contentsFile, strings.Join(contents, "\n")+"\n")
}

// pack writes the program's directory to an archive.
func (p *program) pack(archive string) {
	t := p.t
	// The ballast only reserves space, and a node creates it again.
	must(t, filepath.WalkDir(p.dir, func(path string, _ os.DirEntry, err error) error {
		if filepath.Base(path) == "klamm.ballast" {
			return os.Remove(path)
		}
		return err
	}))

	must(t, os.MkdirAll(filepath.Dir(archive), 0o755))
	f, err := os.Create(archive)
	must(t, err)
	w := zip.NewWriter(f)
	must(t, errors.Join(w.AddFS(os.DirFS(p.dir)), w.Close(), f.Close()))
}

const ordersPerPartition = 50

// fill gives a node some of everything that it can store.
func (p *program) fill() {
	t, ctx := p.t, p.t.Context()
	adm := kadm.NewClient(p.client())
	for topic, configs := range map[string]map[string]*string{
		"orders":   {"segment.bytes": new("1048576"), "max.message.bytes": new("2000000")},
		"users":    {"cleanup.policy": new("compact"), "min.compaction.lag.ms": new("9000000000000")},
		"payments": {"flush.before.ack": new("false")},
		"empty":    nil,
		"deleted":  nil,
	} {
		_, err := adm.CreateTopic(ctx, 2, 1, configs, topic)
		must(t, err)
	}
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	for c, codec := range codecs {
		cl := p.client(kgo.ProducerBatchCompression(codec))
		for i := range 2 * ordersPerPartition / len(codecs) {
			size := 200
			if c == 0 {
				size = 300_000 // so that the log has several segments
			}
			order := &kgo.Record{
				Topic:     "orders",
				Partition: int32(i % 2),
				Value:     fmt.Appendf(nil, "order %d %d%s", c, i, strings.Repeat(" ", size)),
				Headers:   []kgo.RecordHeader{{Key: "codec", Value: []byte{byte(c)}}},
			}
			user := &kgo.Record{Topic: "users", Key: fmt.Append(nil, "user", i%7)}
			if i%3 > 0 {
				user.Value = fmt.Append(nil, c, i)
			}
			must(t, cl.ProduceSync(ctx, order, user).FirstErr())
		}
	}
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 5, LeaderEpoch: -1, Metadata: "note"})
	trimmed, err := adm.DeleteRecords(ctx, offsets)
	must(t, errors.Join(err, trimmed.Error()))
	must(t, adm.CommitAllOffsets(ctx, "billing", offsets))
	must(t, adm.CommitAllOffsets(ctx, "deleted", offsets))
	_, err = adm.DeleteGroup(ctx, "deleted")
	must(t, err)
	_, err = adm.DeleteTopic(ctx, "deleted")
	must(t, err)
	if *record == "0.2" {
		return
	}
	cl := p.client(kgo.TransactionalID("payer"))
	for i := range 4 {
		must(t, cl.BeginTransaction())
		must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "payments", Value: fmt.Append(nil, "payment ", i)}).FirstErr())
		must(t, kgotxn.End(ctx, cl, i%2 == 1))
	}
	p.write("password", "correct horse battery")
	for _, line := range []string{
		"acl grant alice read topic:orders group:billing",
		"quota set --user alice --produce 10MB",
		"user add alice --password file:password",
		"share seek jobs --topic orders --to 7 --apply",
		"cluster config --set log.cleaner.backoff.ms=12345",
	} {
		p.output(strings.Fields(line)...)
	}
}

// contents returns a line for everything that a node serves.
func (p *program) contents() (lines []string) {
	t, ctx := p.t, p.t.Context()
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	adm := kadm.NewClient(p.client())
	cluster, err := adm.Metadata(ctx)
	must(t, err)
	add("cluster %s", cluster.Cluster)
	cluster.Topics.FilterInternal()
	for _, topic := range cluster.Topics.Sorted() {
		add("topic %s %s with %d partitions", topic.Topic, topic.ID, len(topic.Partitions))
		for _, r := range p.records(adm, topic.Topic) {
			add("record %s-%d@%d %d %q %q (%d bytes, null: %t) %q", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli(),
				r.Key, strings.TrimSpace(string(r.Value)), len(r.Value), r.Value == nil, r.Headers)
		}
	}
	topicConfigs, err := adm.DescribeTopicConfigs(ctx, cluster.Topics.Names()...)
	must(t, err)
	brokerConfigs, err := adm.DescribeBrokerConfigs(ctx)
	must(t, err)
	for _, resource := range append(topicConfigs, brokerConfigs...) {
		for _, c := range resource.Configs {
			if source := c.Source.String(); source == "DYNAMIC_TOPIC_CONFIG" || resource.Name == "" {
				add("config of %q: %s=%s", resource.Name, c.Key, c.MaybeValue())
			}
		}
	}
	for _, group := range []string{"billing", "deleted"} {
		offsets, err := adm.FetchOffsets(ctx, group)
		if !errors.Is(err, kerr.GroupIDNotFound) {
			must(t, err)
		}
		for _, o := range offsets.Sorted() {
			add("offset of %s in %s-%d: %d %q", group, o.Topic, o.Partition, o.At, o.Metadata)
		}
	}
	if *record == "0.2" {
		return lines
	}
	for _, line := range []string{
		"acl list -o template={{.principal}},{{.operation}},{{.permission}},{{.resource}}",
		"quota list -o name",
		"user list -o name",
		"share list -o name",
	} {
		for item := range strings.Lines(p.output(strings.Fields(line)...)) {
			add("%s %s", strings.Fields(line)[0], strings.TrimSpace(item))
		}
	}
	return lines
}

// records returns the committed records of a topic.
func (p *program) records(adm *kadm.Client, topic string) (all []*kgo.Record) {
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	ends, err := adm.ListEndOffsets(ctx, topic)
	must(p.t, errors.Join(err, ends.Error()))
	left := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			left[end.Partition] = end.Offset
		}
	})
	cl := p.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	for len(left) > 0 {
		fetches := cl.PollFetches(ctx)
		must(p.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	return all
}

func (p *program) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(p.broker), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
	must(p.t, err)
	p.t.Cleanup(cl.Close)
	return cl
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
