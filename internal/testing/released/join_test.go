package released

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

var lastRelease = flag.String("last", "", "the last release's binary, to test the way back to it")

// joinWindowMillis is the time in the join's WITHIN.
const joinWindowMillis = 60_000

// joinStatements have a grace period that keeps the changelogs for as long as a recorded directory may be in use.
const joinStatements = `SET 'auto.offset.reset'='earliest';
CREATE STREAM BIDS (ITEM STRING KEY, ID STRING, MADE BIGINT)
  WITH (KAFKA_TOPIC='bids', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='MADE');
CREATE STREAM ASKS (ITEM STRING KEY, ID STRING, MADE BIGINT)
  WITH (KAFKA_TOPIC='asks', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='MADE');
CREATE STREAM DEALS AS SELECT B.ITEM, B.ID AS BID, A.ID AS ASK
  FROM BIDS B JOIN ASKS A WITHIN 60 SECONDS GRACE PERIOD 18000 DAYS ON B.ITEM = A.ITEM;`

// TestAJoinOfEachReleaseResumes gives a join of streams more records, which must meet those that a release has stored.
func TestAJoinOfEachReleaseResumes(t *testing.T) {
	t.Parallel()
	recording{name: "join", since: "0.4", stoppedOnly: true, write: (*program).writeJoin}.each(t, func(p *program) {
		p.runJoin(1, os.Kill)
	})
}

func (p *program) writeJoin(ending os.Signal) {
	p.runJoin(0, ending)
	if *record != "0.4" && !p.hasRunFiles() {
		p.t.Fatal("the join has no run files, so the recording would not cover them")
	}
}

// TestAJoinSurvivesUpgradesAndRollbacks lets the last release and this version take turns on one directory.
func TestAJoinSurvivesUpgradesAndRollbacks(t *testing.T) {
	if *lastRelease == "" {
		t.Skip("it needs -last BINARY")
	}

	for ending, signal := range endings {
		t.Run(ending, func(t *testing.T) {
			p := newProgram(t)
			for round, path := range []string{*lastRelease, "", *lastRelease, "", *lastRelease} {
				p.path = path
				p.runJoin(round, signal)

				if path == "" && !p.hasRunFiles() {
					t.Fatal("the join has no run files, so the rollback would prove nothing")
				}
			}
		})
	}
}

func (p *program) hasRunFiles() bool {
	runs, err := filepath.Glob(filepath.Join(p.dir, stateDir, "*", "*", "*", "*.run"))
	must(p.t, err)

	return len(runs) > 0
}

// offer is a bid or an ask.
type offer struct {
	Item string `json:"-"`
	ID   string
	Made int64
}

// offersOf returns the records that each side of the join gets in a round. The last one has an item of its own.
func offersOf(round int) (offers []offer) {
	// Some times come again in the next round, so only sequence numbers tell their records apart. Others are outside
	// each other's windows.
	for i := range 12 {
		offers = append(offers, offer{
			Item: fmt.Sprint("item", i%3),
			ID:   fmt.Sprint(round, ".", i),
			Made: recordedAt + int64(round+i/3)*joinWindowMillis/2,
		})
	}

	last := fmt.Sprint("last", round)
	return append(offers, offer{Item: last, ID: last, Made: recordedAt})
}

// dealsUpTo returns the sorted results of all rounds up to one.
func dealsUpTo(round int) (deals []string) {
	var offers []offer
	for r := range round + 1 {
		offers = append(offers, offersOf(r)...)
	}

	for _, bid := range offers {
		for _, ask := range offers {
			if bid.Item == ask.Item && max(bid.Made-ask.Made, ask.Made-bid.Made) <= joinWindowMillis {
				deals = append(deals, bid.ID+"+"+ask.ID)
			}
		}
	}

	slices.Sort(deals)
	return deals
}

// runJoin starts a node, writes the records of a round, checks all results so far, and ends the node with a signal.
// Round 0 creates the join.
func (p *program) runJoin(round int, ending os.Signal) {
	stop := p.start(services)
	defer stop(ending)
	if round == 0 {
		p.ksql(joinStatements)
	}

	cl := p.client(kgo.ConsumeTopics("DEALS"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()

	offers := offersOf(round)
	var records []*kgo.Record
	for _, o := range offers {
		value, err := json.Marshal(o)
		must(p.t, err)
		for _, topic := range []string{"bids", "asks"} {
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(o.Item), Value: value})
		}
	}
	must(p.t, cl.ProduceSync(p.t.Context(), records...).FirstErr())

	// The last records of both sides meet after all others.
	last := offers[len(offers)-1].ID
	var got []string
	for !slices.Contains(got, last+"+"+last) {
		fetches := cl.PollFetches(p.t.Context())
		must(p.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			var deal struct{ Bid, Ask string }
			must(p.t, json.Unmarshal(r.Value, &deal))
			got = append(got, deal.Bid+"+"+deal.Ask)
		}
	}

	slices.Sort(got)
	if want := dealsUpTo(round); !slices.Equal(got, want) {
		p.t.Fatalf("after round %d, the join has %d results, and should have %d:\n%s\n%s",
			round, len(got), len(want), strings.Join(got, " "), strings.Join(want, " "))
	}
}
