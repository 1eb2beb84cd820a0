package released

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// tableJoins has a join by the stream's key, and one with the result of another query.
const tableJoins = `SET 'auto.offset.reset'='earliest';
CREATE TABLE RATES (CODE STRING PRIMARY KEY, RATE INT, MADE BIGINT)
  WITH (KAFKA_TOPIC='rates', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='MADE');
CREATE STREAM TRADES (CODE STRING KEY, ID STRING, MADE BIGINT)
  WITH (KAFKA_TOPIC='trades', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='MADE');
CREATE STREAM COPIED AS SELECT * FROM TRADES;
CREATE STREAM DIRECT AS SELECT T.CODE, ID, RATE FROM TRADES T LEFT JOIN RATES R ON T.CODE = R.CODE;
CREATE STREAM CHAINED AS SELECT T.CODE, ID, RATE FROM COPIED T LEFT JOIN RATES R ON T.CODE = R.CODE;`

// TestTheJoinsWithATableOfEachReleaseResume gives them rows from before the table's last update. A join that has kept the
// replaced rows must find those of each time, and any other must keep its meaning.
func TestTheJoinsWithATableOfEachReleaseResume(t *testing.T) {
	t.Parallel()
	recording{name: "tables", since: "0.4", write: (*program).writeTableJoins}.each(t, func(p *program) {
		p.start(services)
		p.output("sql", "RESUME ALL;")
		p.trade("between", 3, "DIRECT", "CHAINED")
		p.trade("after", 5, "DIRECT", "CHAINED")
		p.setRates(6)
		p.trade("next", 7, "DIRECT", "CHAINED")

		// The rates of the trades "held" and "between".
		want := map[string][2]int{"DIRECT": {0, 2}, "CHAINED": {0, 2}}
		switch release := filepath.Base(p.t.Name()); {
		case strings.HasPrefix(release, "0.4-"):
			want = map[string][2]int{"DIRECT": {0, 4}, "CHAINED": {4, 4}}
		case strings.HasPrefix(release, "0.5-"):
			want["DIRECT"] = [2]int{0, 4}
		}

		for topic, rates := range want {
			p.expect(topic, p.values(topic), []string{
				`{"ID":"first","RATE":0}`,
				fmt.Sprintf(`{"ID":"held","RATE":%d}`, rates[0]),
				fmt.Sprintf(`{"ID":"between","RATE":%d}`, rates[1]),
				`{"ID":"after","RATE":4}`,
				`{"ID":"next","RATE":6}`,
			})
		}
	})
}

func (p *program) writeTableJoins(ending os.Signal) {
	stop := p.start(services)
	p.ksql(tableJoins)

	p.setRates(0)
	p.trade("first", 0, "DIRECT", "CHAINED")

	// A writer with unread input makes the join after it keep the rows that the table replaces. Only a restart proves that
	// the pause has begun.
	p.output("sql", "PAUSE CSAS_COPIED_2;")
	stop(syscall.SIGTERM)
	stop = p.start(services)

	p.trade("held", 1, "DIRECT")
	p.setRates(2, 4)
	stop(ending)

	// One of the recordings makes the queries restore their stores from the changelogs.
	if ending == syscall.SIGTERM {
		must(p.t, os.RemoveAll(filepath.Join(p.dir, stateDir)))
	}
}

// trade writes a row for some hours after recordedAt, and waits for its results in some topics.
func (p *program) trade(id string, hours int64, results ...string) {
	value := fmt.Appendf(nil, `{"id":%q,"made":%d}`, id, recordedAt+hours*3600_000)
	p.produce(&kgo.Record{Topic: "trades", Key: []byte("eur"), Value: value})

	for _, topic := range results {
		p.awaitValue(topic, id)
	}
}

// setRates writes updates whose rates are their hours after recordedAt, and waits until both joins have committed them.
func (p *program) setRates(hours ...int64) {
	cl := p.client()
	defer cl.Close()
	admin := kadm.NewClient(cl)

	var last *kgo.Record
	for _, h := range hours {
		value := fmt.Appendf(nil, `{"rate":%d,"made":%d}`, h, recordedAt+h*3600_000)
		last = &kgo.Record{Topic: "rates", Key: []byte("eur"), Value: value}
		p.produce(last)
	}

	testcluster.Until(p.t, "both joins have committed the rates", func(ctx context.Context) bool {
		groups, _ := admin.ListGroups(ctx)

		committed := 0
		for group := range groups {
			offsets, _ := admin.FetchOffsets(kadm.RequireStable(ctx), group)
			if o, ok := offsets.Lookup("rates", 0); ok && o.At > last.Offset {
				committed++
			}
		}
		return committed == 2
	})
}
