package sql_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// partitionedTopic implements exec.Topics with the records of each partition.
type partitionedTopic [3][]*kgo.Record

func (*partitionedTopic) ID(string) [16]byte { return [16]byte{} }

func (*partitionedTopic) Replaced(string) map[uint32]int64 { return nil }

func (p *partitionedTopic) Spans(_ context.Context, topic string, _ exec.Bounds) (spans []records.Span, _ error) {
	for i, all := range p {
		end := int64(len(all))
		spans = append(spans, records.Span{Topic: topic, Partition: int32(i), End: end, Next: end})
	}
	return spans, nil
}

func (p *partitionedTopic) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	return p.Spans(ctx, topics[0], exec.Everything())
}

func (p *partitionedTopic) ReadBatches(_ context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	for _, s := range spans {
		if err := each(p[s.Partition][s.Start:s.End]); err != nil {
			return err
		}
	}
	return nil
}

func randomTable(rng *rand.Rand, isScattered bool) *partitionedTopic {
	topic := new(partitionedTopic)
	for range 200 {
		r := &kgo.Record{Topic: "t", Key: fmt.Append(nil, rng.IntN(60)), Timestamp: time.UnixMilli(rng.Int64N(50))}
		if rng.IntN(5) > 0 {
			r.Value = fmt.Appendf(nil, `{"N":%d}`, rng.IntN(100))
		}

		r.Partition = streams.Murmur2(r.Key, int32(len(topic)))
		if isScattered {
			r.Partition = rng.Int32N(int32(len(topic)))
		}
		topic[r.Partition] = append(topic[r.Partition], r)
	}
	return topic
}

func TestATableBeyondTheMemoryHasTheSameRowsInTheSameOrder(t *testing.T) {
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})

	var result engine.Result
	for _, text := range syntax.Split(`
		CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', PARTITIONS=1);
		SELECT k, n FROM t WHERE n > 20`) {
		var err error
		if result, err = s.Run(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}

	for seed := range uint64(20) {
		topic, disk := randomTable(rand.New(rand.NewPCG(seed, 0)), seed%2 == 0), spill.NewDisk(t.TempDir(), 1<<30)
		usedDisk := false

		scan := func(memory int) (rows []string) {
			reserve := func(int) error {
				usedDisk = usedDisk || disk.Used() > 0
				return nil
			}

			o := spill.Options{Reserve: reserve, MemoryBytes: memory, Disk: disk}
			p, env := result.(*engine.Query).Plan, exec.Env{Functions: s.Functions}
			err := exec.Pull(t.Context(), p, env, topic, o, func(row types.Row) error {
				rows = append(rows, fmt.Sprint(row))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			return rows
		}

		if want, got := scan(1<<30), scan(8000); len(want) == 0 || !usedDisk || !slices.Equal(got, want) {
			t.Fatalf("seed %d (disk: %v): got %v, want %v", seed, usedDisk, got, want)
		}
	}
}
