package bulk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// compacting returns the settings of a topic that removes old values and tombstones as soon as it can.
func compacting() configs {
	return configs{keyPolicy: "compact", "segment.ms": "1", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0"}
}

const quickCleaner = "log.cleaner.backoff.ms=5"

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// expect runs a command line, which must end with an exit code and say something.
func (b *broker) expect(t *testing.T, exit int, says, in, line string) apptest.Result {
	t.Helper()
	r := apptest.Run(t, build, b.addr, in, strings.Fields(line)...)
	if r.Exit != exit || !strings.Contains(r.Err, says) {
		t.Fatalf("%s: exit %d, want %d and %q\n%s%s", line, r.Exit, exit, says, r.Out, r.Err)
	}
	return r
}

func (b *broker) create(t *testing.T, topic string, partitions int32, c configs) {
	t.Helper()
	_, err := b.adm.CreateTopic(t.Context(), partitions, 1, c.pointers(), topic)
	must(t, err)
}

// put writes key=value, or a tombstone for a key alone, to the first partition. It returns the last offset.
func (b *broker) put(t *testing.T, topic string, pairs ...string) (offset int64) {
	t.Helper()
	for _, pair := range pairs {
		key, value, hasValue := strings.Cut(pair, "=")
		r := &kgo.Record{Topic: topic, Key: []byte(key)}
		if hasValue {
			r.Value = []byte(value)
		}
		must(t, b.cl.ProduceSync(t.Context(), r).FirstErr())
		offset = r.Offset
	}
	return offset
}

func (b *broker) trim(t *testing.T, topic string, before int64) {
	t.Helper()
	deleted, err := b.adm.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: topic, At: before}}.Offsets())
	must(t, err, deleted.Error())
}

// commit moves a group in the first partition.
func (b *broker) commit(t *testing.T, group, topic string, offset int64) {
	t.Helper()
	offsets := kadm.OffsetsList{{Topic: topic, At: offset, LeaderEpoch: -1}}
	must(t, b.adm.CommitAllOffsets(t.Context(), group, offsets.Offsets()))
}

func (b *broker) expectOffset(t *testing.T, group, topic string, want int64) {
	t.Helper()
	offsets, err := b.adm.FetchOffsets(t.Context(), group)
	if got, ok := offsets.Lookup(topic, 0); err != nil || !ok || got.At != want {
		t.Errorf("group %s is at %d, want %d: %v", group, got.At, want, err)
	}
}

// read returns the committed records by partition. It waits for the markers of transactions that have ended.
func (b *broker) read(t *testing.T, topic string) map[int32][]*kgo.Record {
	t.Helper()
	cl := testclient.Connect(t, b.addr)
	for {
		spans, err := records.Resolve(t.Context(), cl, []string{topic}, nil, records.Whole(), true)
		must(t, err)
		if records.HeldBack(spans) {
			continue
		}

		all := map[int32][]*kgo.Record{}
		must(t, records.Read(t.Context(), cl, spans, records.ReadOptions{Committed: true}, func(r *kgo.Record) error {
			all[r.Partition] = append(all[r.Partition], r)
			return nil
		}))
		return all
	}
}

// awaitCompaction writes other records until no partition has a tombstone. A topic that keeps tombstones for no time
// promises nothing to a reader while compaction is still removing them.
func (b *broker) awaitCompaction(t *testing.T, topic string) {
	t.Helper()
	for waiting := true; waiting; {
		waiting = false
		for p, all := range b.read(t, topic) {
			if slices.ContainsFunc(all, func(r *kgo.Record) bool { return r.Value == nil }) {
				filler := &kgo.Record{Topic: topic, Partition: p, Key: []byte("filler"), Value: []byte("x")}
				must(t, b.cl.ProduceSync(t.Context(), filler).FirstErr())
				waiting = true
			}
		}
	}
}

// latest returns the value of each key that is not deleted.
func latest(all []*kgo.Record) map[string]string {
	values := map[string]string{}
	for _, r := range all {
		values[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(values, string(r.Key))
		}
	}
	return values
}

// roundTrip is a topic with a random history, which is exported after each day.
type roundTrip struct {
	*rand.Rand
	t          *testing.T
	from, to   *broker
	topic      string
	file       string
	compacted  bool
	partitions int32
	// want has the committed records that the topic had at the end of any day.
	want map[int32][]*kgo.Record
}

func TestABackupRestoresRecordsAndGroups(t *testing.T) {
	t.Parallel()
	from, to := newBroker(t, quickCleaner), newBroker(t, "log.cleaner.backoff.ms=3600000")

	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			r := &roundTrip{
				Rand:       rand.New(rand.NewPCG(seed, 0)),
				t:          t,
				from:       from,
				to:         to,
				topic:      fmt.Sprint("t", seed),
				file:       filepath.Join(t.TempDir(), "export"),
				compacted:  seed%3 == 0,
				partitions: 1,
				want:       map[int32][]*kgo.Record{},
			}
			r.backUp([]string{"--binary", ""}[seed%2])
			r.restore()
		})
	}
}

func (r *roundTrip) backUp(format string) {
	t := r.t
	var c configs
	if r.compacted {
		c = compacting()
	}
	r.from.create(t, r.topic, 1, c)

	export := fmt.Sprintf("topic export %s --resume --file %s %s", r.topic, r.file, format)
	size := int64(0)
	for range 3 {
		r.day()
		r.from.expect(t, app.ExitOK, "", "", export)

		if grown := r.fileSize() - size; grown > 0 && r.IntN(2) == 0 {
			must(t, os.Truncate(r.file, size+r.Int64N(grown)))
			r.from.expect(t, app.ExitOK, "", "", export)
		}
		size = r.fileSize()

		if !r.compacted && r.IntN(3) == 0 {
			r.from.trim(t, r.topic, -1)
		}
	}
}

func (r *roundTrip) fileSize() int64 {
	info, err := os.Stat(r.file)
	must(r.t, err)
	return info.Size()
}

func (r *roundTrip) day() {
	if r.IntN(3) == 0 {
		r.partitions++
		grown, err := r.from.adm.UpdatePartitions(r.t.Context(), int(r.partitions), r.topic)
		must(r.t, err, grown.Error())
	}
	for range r.IntN(4) {
		r.produce()
	}
	if r.compacted {
		r.from.awaitCompaction(r.t, r.topic)
	}

	for p, all := range r.from.read(r.t, r.topic) {
		for _, rec := range all {
			if have := r.want[p]; len(have) == 0 || rec.Offset > have[len(have)-1].Offset {
				r.want[p] = append(have, rec)
			}
		}
	}
}

// produce writes some records with one codec, perhaps in a transaction.
func (r *roundTrip) produce() {
	t := r.t
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codecs[r.IntN(5)])}
	transactional := r.IntN(3) > 0
	if transactional {
		opts = append(opts, kgo.TransactionalID(fmt.Sprint(r.Uint64())))
	}
	cl := testclient.Connect(t, r.from.addr, opts...)

	var batch []*kgo.Record
	maxBytes := []int{10, 100, 100, 2000, 400_000}[r.IntN(5)]
	for range 1 + r.IntN(8) {
		rec := &kgo.Record{Topic: r.topic, Partition: r.Int32N(r.partitions), Key: []byte{byte(126 + r.IntN(4))}}
		rec.Headers = []kgo.RecordHeader{{Key: "id", Value: fmt.Append(nil, r.Uint64())}}
		if r.IntN(3) > 0 {
			rec.Value = bytes.Repeat([]byte{byte(r.IntN(256))}, r.IntN(maxBytes))
		}
		batch = append(batch, rec)
	}

	if transactional {
		must(t, cl.BeginTransaction())
	}
	must(t, cl.ProduceSync(t.Context(), batch...).FirstErr())
	if transactional {
		must(t, cl.EndTransaction(t.Context(), r.IntN(3) > 0))
	}
}

func (r *roundTrip) restore() {
	t := r.t
	end := r.from.put(t, r.topic, "late=not exported") + 1
	positions := map[string]int64{r.topic + "-end": end}
	for n := range 5 {
		positions[fmt.Sprint(r.topic, "-", n)] = r.Int64N(end)
	}
	for name, offset := range positions {
		r.from.commit(t, name, r.topic, offset)
	}
	exported := r.from.expect(t, app.ExitOK, "", "",
		"group export "+strings.Join(slices.Sorted(maps.Keys(positions)), " "))

	said := r.to.expect(t, app.ExitOK, fmt.Sprint("with ", r.partitions), "",
		"topic import "+r.topic+" --file "+r.file).Err
	if strings.Contains(said, "warning") {
		t.Error(said)
	}
	r.to.expect(t, app.ExitOK, "", exported.Out, "group import --apply")

	got, now := r.to.read(t, r.topic), r.from.read(t, r.topic)
	same := func(x, y *kgo.Record) bool { return sameRecord(x, y, true) }
	for p := range r.partitions {
		values := latest(now[p])
		delete(values, "late")
		if r.compacted && !maps.Equal(latest(got[p]), values) ||
			!r.compacted && !slices.EqualFunc(got[p], r.want[p], same) {
			t.Fatalf("partition %d has other records", p)
		}
	}

	for name, before := range positions {
		offsets, err := r.to.adm.FetchOffsets(t.Context(), name)
		must(t, err)

		after := offsets[r.topic][0].At
		for _, old := range r.want[0] {
			i := slices.IndexFunc(got[0], func(rec *kgo.Record) bool { return same(rec, old) })
			if i >= 0 && len(old.Headers) > 0 && (old.Offset < before) != (got[0][i].Offset < after) {
				t.Errorf("group %s moved from %d to %d, and a record from %d to %d", name, before, after, old.Offset, i)
			}
		}
	}
}
