package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// overtakingCluster calls beforeRead before each read.
type overtakingCluster struct {
	Cluster
	beforeRead func()
}

func (c *overtakingCluster) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	c.beforeRead()
	return c.Cluster.Read(ctx, spans, each)
}

func (c *overtakingCluster) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	c.beforeRead()
	return c.Cluster.ReadBatches(ctx, spans, each)
}

func TestATrimDuringAQueryLeavesNoHole(t *testing.T) {
	const missing = "offsets 0 to 2 of t partition 0 were deleted"

	for _, c := range []struct {
		query string
		read  int // the one before which the topic is trimmed
		want  string
	}{
		{"SELECT n FROM events", 1, "[[3] [4]]"},
		{"SELECT n FROM events EMIT CHANGES LIMIT 2", 1, "[[3] [4]]"},
		{"SELECT n FROM events UNION ALL SELECT n FROM events", 2, missing},
		{"SELECT count(*) FROM latest", 1, "may lack rows"},
		{"SELECT n FROM latest EMIT CHANGES LIMIT 2", 1, missing},
	} {
		synctest.Test(t, func(t *testing.T) {
			rows, err := queryAndTrim(t, c.query, c.read)

			got := fmt.Sprint(rows)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s: got %s, want %s", c.query, got, c.want)
			}
		})
	}
}

// queryAndTrim runs a query on five records, and deletes three of them before one of its reads.
func queryAndTrim(t *testing.T, query string, read int) (rows []any, _ error) {
	brokers := testcluster.Start(t, 1)
	brokers.CreateTopic(t, "t", 1, 1)

	connection := brokers.Client(t)
	cl := &client.Client{Client: connection, Admin: kadm.NewClient(connection), Timeout: 30 * time.Second, Now: time.Now}
	for n := range 5 {
		r := &kgo.Record{Topic: "t", Key: fmt.Append(nil, n), Value: fmt.Appendf(nil, `{"n":%d}`, n)}
		if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	cluster := &overtakingCluster{Cluster: NewCluster(cl, nil), beforeRead: func() {}}
	session := New(Options{Store: catalog.InMemory()}).NewSession(cluster)
	session.Overrides[settings.OffsetReset] = "earliest"

	const with = " WITH (kafka_topic='t', key_format='KAFKA', value_format='JSON')"
	statements := []string{"CREATE STREAM events (n int)" + with, "CREATE TABLE latest (k text PRIMARY KEY, n int)" + with, query}

	var result Result
	for _, sql := range statements {
		var err error
		if result, err = session.Run(t.Context(), syntax.Text{SQL: sql}); err != nil {
			t.Fatal(err)
		}
	}

	cluster.beforeRead = func() {
		if read--; read != 0 {
			return
		}

		deleted, err := cl.Admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: 3}}.Offsets())
		if err := errors.Join(err, deleted.Error()); err != nil {
			t.Error(err)
		}
	}

	_, err := result.(*Query).Run(t.Context(), func(change exec.Change) error {
		rows = append(rows, change.Row)
		return nil
	}, nil)
	return rows, err
}
