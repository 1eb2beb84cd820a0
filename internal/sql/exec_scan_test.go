package sql_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// pullEvents returns the first column of each row and the offset of each fault, in the order in which they arrive.
func pullEvents(t *testing.T, cluster engine.Cluster, values []string, script string) (events []string, err error) {
	t.Helper()
	onFault := func(_ string, f exec.Fault) { events = append(events, fmt.Sprint("fault at ", f.Offset)) }
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory(), OnFault: onFault}), cluster)

	var result engine.Result
	const create = `CREATE STREAM s (k STRING KEY, n BIGINT, text STRING)
		WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);`
	for i, text := range syntax.Split(create + script) {
		if result, err = s.Run(t.Context(), text); err != nil {
			t.Fatal(err)
		}
		for j := 0; i == 0 && j < len(values); j++ {
			record := &kgo.Record{Topic: "s", Key: []byte("k"), Value: []byte(values[j])}
			if err := cluster.Produce(t.Context(), record); err != nil {
				t.Fatal(err)
			}
		}
	}

	_, err = result.(*engine.Query).Run(t.Context(), func(c exec.Change) error {
		events = append(events, fmt.Sprint(c.Row[0]))
		return nil
	}, nil)
	return events, err
}

func TestAParallelScanShowsWhatOneGoroutineWould(t *testing.T) {
	var values, want []string
	for n := range 12_000 {
		text := "short"
		if n%5000 == 0 { // too large for a chunk
			text = strings.Repeat("x", 300_000)
		}

		values = append(values, fmt.Sprintf(`{"N":%d,"TEXT":"%s"}`, n, text))
		if n%1000 == 999 {
			values[n] = `{"N":1,"TEXT"`
			want = append(want, fmt.Sprint("fault at ", n))
		} else if n%3 == 0 {
			want = append(want, fmt.Sprint(n))
		}
	}
	before := func(event string) []string { return want[:slices.Index(want, event)] }

	const query = `SELECT n, text FROM s WHERE n % 3 = 0`
	const standard, skipping = `SET 'klamm.dialect' = 'standard';`, `SET 'ksql.fail.on.deserialization.error' = 'false';`
	for _, test := range []struct {
		script string
		want   []string
		fails  bool
	}{
		{query, want, false},
		{query + ` LIMIT 300`, want[:300], false},
		{`SET 'ksql.fail.on.deserialization.error' = 'true';` + query, before("fault at 999"), true},
		{standard + query, before("fault at 999"), true},
		{standard + skipping + query + ` AND 100000 / (n - 6300) <> 0`, before("6300"), true},
	} {
		got, err := pullEvents(t, &sqltest.Cluster{}, values, test.script)
		if (err != nil) != test.fails || !slices.Equal(got, test.want) {
			t.Errorf("%s gave %d events, want %d: %v", test.script, len(got), len(test.want), err)
		}
	}
}

// growingCluster gets another record after each read.
type growingCluster struct{ *sqltest.Cluster }

func (c growingCluster) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	if err := c.Cluster.ReadBatches(ctx, spans, each); err != nil {
		return err
	}
	return c.Produce(ctx, &kgo.Record{Topic: "s", Value: []byte(`{"N":1}`)})
}

func TestAllReadsOfATopicEndAtTheSameOffsets(t *testing.T) {
	const query = `SELECT COUNT(*) FROM s a JOIN s b ON a.n = b.n`

	got, err := pullEvents(t, growingCluster{&sqltest.Cluster{}}, []string{`{"N":1}`, `{"N":1}`}, query)
	if err != nil || !slices.Equal(got, []string{"4"}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAScanThatSkipsRowsForASortStillReportsTheirFaults(t *testing.T) {
	const records = 20_000

	var values, want []string
	for i := range records {
		n := i * 7919 % records / 2 // each number occurs twice
		values = append(values, fmt.Sprintf(`{"N":%d,"TEXT":"%d-%05d"}`, n, n, i))

		switch i % 4000 {
		case 3998:
			values[i] = fmt.Sprintf(`{"N":null,"TEXT":"null-%05d"}`, i)
		case 3999:
			values[i] = `{"N":5000,"TEXT":"` + "\xff" + `"}`
			want = append(want, fmt.Sprint("fault at ", i))
		}
	}

	for _, order := range []string{"n", "n DESC", "n DESC, text DESC", "n NULLS FIRST, text DESC", "text DESC"} {
		for _, where := range []string{"", "WHERE n % 10 = 3"} {
			query := fmt.Sprintf("SELECT text FROM s %s ORDER BY %s", where, order)

			all, _ := pullEvents(t, &sqltest.Cluster{}, values, query)
			got, err := pullEvents(t, &sqltest.Cluster{}, values, query+" LIMIT 7")
			if err != nil || !slices.Equal(got, all[:len(want)+7]) || !slices.Equal(got[:len(want)], want) {
				t.Errorf("%s gave %v, want %v: %v", query, got, all[:len(want)+7], err)
			}
		}
	}
}
