package integration_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/serde/registrytest"
)

// keyedTopic writes values and tombstones of 300 keys to random partitions of topic t. It commits or aborts their transactions
// at random, and leaves the last open.
func keyedTopic(t *testing.T, random *rand.Rand) (cl *client.Client, all []written) {
	const partitions, transactions, perTransaction = 3, 12, 500

	broker := apptest.Broker(t)
	cl = testclient.Connect(t, broker)
	producer := testclient.Connect(t, broker, records.FixedPartitioner(), kgo.TransactionalID("p"))
	must(cl.Admin.CreateTopic(t.Context(), partitions, 1, nil, "t"))

	for i := range transactions {
		batch := make([]*kgo.Record, perTransaction)
		for n := range batch {
			batch[n] = &kgo.Record{Topic: "t", Partition: random.Int32N(partitions), Key: fmt.Append(nil, random.IntN(300-20*i))}
			if random.IntN(4) > 0 {
				batch[n].Value = fmt.Append([]byte{}, strings.Repeat("v", random.IntN(3)))
				batch[n].Headers = []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, n)}}
			}
		}

		must(0, producer.BeginTransaction())
		must(0, producer.ProduceSync(t.Context(), batch...).FirstErr())

		outcome := []records.Outcome{records.Committed, records.Aborted}[random.IntN(2)]
		if i == transactions-1 {
			outcome = records.Undecided
		} else {
			must(0, producer.EndTransaction(t.Context(), outcome == records.Committed))
		}
		for _, r := range batch {
			all = append(all, written{r, outcome})
		}
	}
	return cl, all
}

func describeRecord(r *kgo.Record) string {
	return fmt.Sprintf("%d@%d %s=%q tombstone=%t %v %d producer=%d",
		r.Partition, r.Offset, r.Key, r.Value, r.Value == nil, r.Headers, r.Timestamp.UnixMilli(), r.ProducerID)
}

func TestKeysAreFoundAsInAFullScan(t *testing.T) {
	const seed = 1
	cl, all := keyedTopic(t, rand.New(rand.NewPCG(seed, 0)))

	var asked []keys.Key
	for n := 0; n < 320; n += 3 {
		asked = append(asked, keys.Exactly(fmt.Append(nil, n)))
	}

	// No broker takes a query with the last key, so the client scans as it does on Apache Kafka.
	ways := map[string][]keys.Key{
		"by the leader":            asked,
		"with a query of 100 KiB":  append(slices.Clone(asked), keys.Exactly(make([]byte, 100<<10))),
		"by a scan of many rounds": append(slices.Clone(asked), keys.Exactly(make([]byte, tagged.MaxQueryBytes))),
	}
	for name, asked := range ways {
		t.Run("the last committed record "+name, func(t *testing.T) {
			var notes []string
			o := keys.Options{Note: func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }}

			for _, result := range must(keys.Last(t.Context(), cl, "t", asked, o)) {
				last := map[int32]string{}
				for _, w := range all {
					if w.outcome == records.Committed && string(w.Key) == result.Key.Text {
						last[w.Partition] = describeRecord(w.Record)
					}
				}

				got := slices.Sorted(slices.Values(client.Map(result.Records, describeRecord)))
				if want := slices.Sorted(maps.Values(last)); !slices.Equal(got, want) {
					t.Errorf("key %.20q has %q, want %q", result.Key.Text, got, want)
				}
			}
			if len(notes) != 3 || !strings.Contains(notes[0], "a transaction is open") {
				t.Errorf("the notes are %q", notes)
			}
		})

		t.Run("every record "+name, func(t *testing.T) {
			var got, want []string
			must(0, keys.Each(t.Context(), cl, "t", asked, keys.Options{}, func(key int, r *kgo.Record) error {
				if asked[key].Text != string(r.Key) || r.LeaderEpoch != 0 {
					t.Errorf("key %d has %s in epoch %d", key, describeRecord(r), r.LeaderEpoch)
				}
				got = append(got, describeRecord(r))
				return nil
			}))

			for _, w := range all {
				if slices.ContainsFunc(asked, func(k keys.Key) bool { return k.Text == string(w.Key) }) {
					want = append(want, describeRecord(w.Record))
				}
			}
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("got %d records that differ from the %d of the keys", len(got), len(want))
			}
		})
	}

	t.Run("a missing topic or partition is a failure", func(t *testing.T) {
		for topic, partitions := range map[string][]int32{"missing": nil, "t": {3}} {
			_, err := keys.Last(t.Context(), cl, topic, asked, keys.Options{Partitions: partitions})
			if err == nil || failure.From(err).Code != failure.CodeNotFound {
				t.Errorf("topic %s: %v", topic, err)
			}
		}
	})
}

func TestTypedKeysFindTheirRecords(t *testing.T) {
	broker := apptest.Broker(t)
	cl := testclient.Connect(t, broker)
	server := must(registrytest.Start(t.Context(), registrytest.Options{Brokers: []string{broker}}))
	t.Cleanup(server.Close)

	registry := must(subjects.New(registryclient.Options{URLs: []string{server.URL()}}, "test"))
	withRegistry := keys.EncoderOptions{Registry: func() (*subjects.Registry, error) { return registry, nil }}
	register := func(subject, text string) []byte {
		verdict := must(registry.Create(t.Context(), subject, subjects.Draft{Text: text}))
		return schema.Header{ID: int32(*verdict.ID)}.Append(nil)
	}

	const id = `{"name":"id","type":"long"}`
	first := register("evolved-key", `{"type":"record","name":"K","fields":[`+id+`]}`)
	second := register("evolved-key", `{"type":"record","name":"K","fields":[`+id+`,{"name":"r","type":"int","default":0}]}`)
	byName := register("shop.Name", `"string"`)
	long := register("header-key", `"long"`)
	proto := register("proto-key", `syntax = "proto3"; message K { int32 id = 1; }`)
	const envelope = `{"schema":{"type":"struct"},"payload":`

	plain := func(key ...[]byte) *kgo.Record { return &kgo.Record{Key: bytes.Join(key, nil)} }
	inHeader := func(header []byte, key ...byte) *kgo.Record {
		return &kgo.Record{Key: key, Headers: []kgo.RecordHeader{{Key: schema.KeyHeader, Value: header}}}
	}

	for _, c := range []struct {
		topic, typed, format string
		records              []*kgo.Record
		want                 []int64
	}{
		{"text", "a b", "", []*kgo.Record{plain([]byte("a b")), plain([]byte(`"a b"`)), {}}, []int64{0}},
		{"empty", "", "", []*kgo.Record{{}, {Key: []byte{}}}, []int64{1}},
		{"json", `{"id": 1}`, "", []*kgo.Record{plain([]byte(`{"id":1}`)), plain([]byte(`{"id": 1}`))}, []int64{0, 1}},
		{"envelope", `{"id": 1}`, "", []*kgo.Record{plain([]byte(envelope + `{"id":2}}`)), plain([]byte(envelope + `{"id":1}}`))}, []int64{1}},
		{"member", "a", "", []*kgo.Record{plain([]byte(`{"c":"b"}`)), plain([]byte(`{"c":"a"}`))}, []int64{1}},
		{"mixed", "a", "", []*kgo.Record{plain([]byte("a")), plain([]byte(`{"c":"a"}`))}, []int64{0}},
		{"number", "-2", "int16", []*kgo.Record{plain([]byte("-2")), plain([]byte{0xff, 0xfe})}, []int64{1}},
		{"evolved", `{"id":1}`, "", []*kgo.Record{plain(first, []byte{2}), plain(second, []byte{2, 0}), plain(second, []byte{2, 2})}, []int64{0, 1}},
		{"named", "ab", "", []*kgo.Record{plain(byName, []byte("\x04ab")), plain(byName, []byte("\x04ac"))}, []int64{0}},
		// Avro writes 24 as the text "0".
		{"header", "0", "", []*kgo.Record{inHeader(long, '0'), inHeader(long, 0)}, []int64{1}},
		{"proto", `{"id":1}`, "", []*kgo.Record{plain(proto, []byte{0, 8, 1}), inHeader(append(proto, 0), 8, 1)}, []int64{0, 1}},
	} {
		t.Run(c.topic, func(t *testing.T) {
			must(cl.Admin.CreateTopic(t.Context(), 1, 1, nil, c.topic))
			for _, r := range c.records {
				r.Topic = c.topic
			}
			must(0, cl.ProduceSync(t.Context(), c.records...).FirstErr())

			o := withRegistry
			o.Format = c.format
			var got []int64
			asked := must(keys.Parse(t.Context(), cl, c.topic, []string{c.typed}, o))
			must(0, keys.Each(t.Context(), cl, c.topic, asked, keys.Options{}, func(_ int, r *kgo.Record) error {
				got = append(got, r.Offset)
				return nil
			}))

			if slices.Sort(got); !slices.Equal(got, c.want) {
				t.Errorf("found the offsets %v, want %v", got, c.want)
			}
		})
	}

	for name, o := range map[string]keys.EncoderOptions{"no schema fits": withRegistry, "no registry": {}, "bad hex": {Format: "hex"}} {
		_, err := keys.Parse(t.Context(), cl, "evolved", []string{`{"id":"secret"}`}, o)
		if err == nil || failure.From(err).Code != failure.CodeUsage || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLatestEqualsAFullScanWhateverItsMemory(t *testing.T) {
	const seed = 2
	cl, all := keyedTopic(t, rand.New(rand.NewPCG(seed, 0)))

	last := map[string]*kgo.Record{}
	for _, w := range all {
		if w.outcome == records.Committed {
			last[fmt.Sprint(w.Partition, w.Key)] = w.Record
		}
	}
	maps.DeleteFunc(last, func(_ string, r *kgo.Record) bool { return r.Value == nil })
	want := slices.Sorted(slices.Values(client.Map(slices.Collect(maps.Values(last)), describeRecord)))

	for _, maxKeys := range []int{0, 60} {
		var got []string
		must(0, keys.Latest(t.Context(), cl, "t", keys.LatestOptions{MaxKeys: maxKeys}, func(r *kgo.Record) error {
			got = append(got, describeRecord(r))
			return nil
		}))

		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("with %d keys in memory, it gives %d records that differ from the %d last ones", maxKeys, len(got), len(want))
		}
	}
}

// A trim stands in for compaction here, because a test can time it.
func TestAKeyWhoseRecordIsReplacedDuringAReadIsNotMissed(t *testing.T) {
	cl := testclient.Connect(t, apptest.Broker(t))

	// replacer returns a function that writes the key again, and removes its old record, the first time that it is called.
	replacer := func(topic string) func() {
		must(cl.Admin.CreateTopic(t.Context(), 1, 1, nil, topic))
		must(0, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("old")}).FirstErr())

		return sync.OnceFunc(func() {
			must(0, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("new")}).FirstErr())

			var start kadm.Offsets
			start.AddOffset(topic, 0, 1, -1)
			must(0, must(cl.Admin.DeleteRecords(t.Context(), start)).Error())
		})
	}

	t.Run("by a scan", func(t *testing.T) {
		replace := replacer("scanned")
		asked := []keys.Key{keys.Exactly([]byte("k")), keys.Exactly(make([]byte, tagged.MaxQueryBytes))}

		got := must(keys.Last(t.Context(), cl, "scanned", asked, keys.Options{Progress: func(_, _ int64) { replace() }}))
		if len(got[0].Records) != 1 || string(got[0].Records[0].Value) != "new" {
			t.Errorf("got %v", got[0].Records)
		}
	})

	t.Run("by Latest", func(t *testing.T) {
		replace := replacer("listed")

		var got []string
		o := keys.LatestOptions{}
		o.Progress = func(_, _ int64) { replace() }
		must(0, keys.Latest(t.Context(), cl, "listed", o, func(r *kgo.Record) error {
			got = append(got, string(r.Value))
			return nil
		}))

		if !slices.Equal(got, []string{"new"}) {
			t.Errorf("got %q", got)
		}
	})
}
