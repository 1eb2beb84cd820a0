package sql_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/local"
)

// runOnBids returns the last record of each key that a query writes for some disordered bids, and how many it has written.
func runOnBids(t *testing.T, statements string, seed uint64) (table map[string]string, updates int) {
	table = map[string]string{}
	output := func(r *kgo.Record) {
		updates++
		if table[string(r.Key)] = fmt.Sprintf("%s@%d", r.Value, r.Timestamp.UnixMilli()); r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	runner, err := local.New(t.Context(), persistentQuery(t, statements), local.Options{InMemory: true, HoldBack: true, Output: output})
	if err != nil {
		t.Fatal(err)
	}
	defer runner.Close()
	rng := rand.New(rand.NewPCG(seed, 1))
	for i := range 1500 {
		ms := int64(i + i/100*40 + 200)
		if rng.IntN(10) == 0 {
			ms -= rng.Int64N(200)
		}
		value := fmt.Appendf(nil, `{"person":%d,"price":%d,"text":"%c"}`, rng.IntN(7), rng.IntN(1000), 'a'+rng.IntN(3))
		if rng.IntN(20) == 0 {
			value = []byte(`{"person":1}`)
		}
		r := &kgo.Record{Topic: "bids", Key: binary.BigEndian.AppendUint64(nil, rng.Uint64N(5)), Value: value, Timestamp: time.UnixMilli(ms)}
		if err = runner.Process(r); err == nil && (rng.IntN(100) == 0 || i == 1499) {
			err = runner.Tick()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return table, updates
}

func TestMergedUpdatesEndWithTheSameTable(t *testing.T) {
	const all = "COUNT(*) AS n, COUNT(price), SUM(price), MIN(price), MAX(price) FROM bids "
	for query, isMerged := range map[string]bool{
		"k, " + all + "GROUP BY k":                                           true,
		"person, text, " + all + "GROUP BY person, text":                     true,
		"text, " + all + "GROUP BY text HAVING COUNT(*) % 2 = 0":             true,
		"k, AVG(price), LATEST_BY_OFFSET(price) FROM bids GROUP BY k":        false,
		"k, AVG(price) FROM bids WINDOW SESSION (9 MILLISECONDS) GROUP BY k": true,

		"k, " + all + "WINDOW HOPPING (SIZE 60 MILLISECONDS, ADVANCE BY 40 MILLISECONDS, GRACE PERIOD 30 MILLISECONDS) GROUP BY k": true,
		"k, " + all + "WINDOW HOPPING (SIZE 60 MILLISECONDS, ADVANCE BY 20 MILLISECONDS) GROUP BY k EMIT FINAL":                    false,
		"k, " + all + "WINDOW SESSION (9 MILLISECONDS, GRACE PERIOD 1 SECOND) GROUP BY k EMIT FINAL":                               false,
		"k, " + all + "WINDOW SESSION (9 MILLISECONDS, GRACE PERIOD 10 MILLISECONDS) GROUP BY k":                                   true,
		"person, " + all + "WINDOW SESSION (15 MILLISECONDS) GROUP BY person":                                                      true,
		"person, " + all + "WINDOW TUMBLING (SIZE 50 MILLISECONDS) GROUP BY person":                                                true,
		"person, " + all + "WINDOW TUMBLING (SIZE 50 MILLISECONDS) GROUP BY person EMIT FINAL":                                     false,
	} {
		for seed := range uint64(2) {
			statement := "CREATE TABLE results WITH (KEY_FORMAT = 'JSON') AS SELECT " + query
			want, every := runOnBids(t, "SET 'cache.max.bytes.buffering' = '0';"+statement, seed)
			got, merged := runOnBids(t, statement, seed)
			if !maps.Equal(got, want) || every == 0 || isMerged != (merged < every) {
				t.Errorf("%s, seed %d: %d of %d updates\n got %q\nwant %q", query, seed, merged, every, got, want)
			}
		}
	}
}

// The standard sums change their states in place, and one partial state goes into several hopping windows.
func TestMergedStandardSumsEndWithTheSameTable(t *testing.T) {
	const statement = `SET 'klamm.dialect' = 'standard';
		CREATE TABLE results WITH (KEY_FORMAT = 'JSON') AS
		SELECT k, sum(price), round(avg(price * 1.5), 2) AS mean, bool_or(price > 990) FROM bids
		WINDOW HOPPING (SIZE 60 MILLISECONDS, ADVANCE BY 20 MILLISECONDS) GROUP BY k`

	want, every := runOnBids(t, "SET 'klamm.merge.updates' = 'false';"+statement, 1)
	got, merged := runOnBids(t, statement, 1)
	if !maps.Equal(got, want) || merged >= every {
		t.Errorf("%d of %d updates\n got %q\nwant %q", merged, every, got, want)
	}
}
