package postgres_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/testing/capturetest"
)

func TestTheServersTimeoutsDoNotEndASnapshot(t *testing.T) {
	f := newFixture(t, "heartbeat.interval.ms=60000", `heartbeat.action.query=INSERT INTO items
		SELECT 1, string_agg(DISTINCT setting, ',') FROM pg_settings WHERE name ~ '^(idle.*|lock|statement|transaction)_timeout$'
		AND name <> 'idle_replication_slot_timeout'`, "max.batch.size=1")
	f.exec(items, "INSERT INTO items VALUES (2, 'b'), (3, 'c')", `DO $$ DECLARE s text; BEGIN
		FOR s IN SELECT name FROM pg_settings WHERE name ~ '^(idle.*session|lock|statement|transaction)_timeout$' LOOP
			EXECUTE format('ALTER DATABASE $DB SET %s = 100', s);
		END LOOP; END $$`)

	records := f.Poll()
	f.exec("SELECT pg_sleep(0.2)") // the server's own clock has to pass the limits
	records = append(records, f.Until(3)...)
	f.Expect(append(records[:2], records[3:]...), "r[2 b] r[3 c] c[1 0]")
}

func TestTransactionMetadataSurvivesACrash(t *testing.T) {
	f := newFixture(t, "provide.transaction.metadata=true", "max.batch.size=2")
	f.exec(items)
	f.Drain()
	f.exec("INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')")

	var got []string
	for pending := f.Pending(); pending(); {
		records := f.Poll()
		for _, r := range records {
			got = append(got, fmt.Sprint(capturetest.Field(r.Value, "status"), capturetest.Field(r.Value, "event_count"),
				capturetest.Field(r.Value, "transaction", "total_order")))
		}
		if len(records) > 0 {
			f.Crash()
		}
	}

	const want = "BEGIN<nil> <nil>, <nil> <nil> 1, <nil> <nil> 2, <nil> <nil> 3, END3 <nil>"
	if text := strings.Join(got, ", "); text != want {
		t.Errorf("\n got %s\nwant %s", text, want)
	}
}

// The offsets of release 0.4 say nothing about the timeline and the publication.
func TestAnOlderOffsetIsResumedWithinASnapshotAndATransaction(t *testing.T) {
	f := newFixture(t, "max.batch.size=2")
	f.exec(items, "INSERT INTO items VALUES (1, 'a'), (2, 'b'), (3, 'c')")
	downgrade := func() {
		f.Crash()
		maps.DeleteFunc(f.Offset, func(field string, _ any) bool {
			return strings.HasPrefix(field, "klamm.") && field != "klamm.resume_lsn" && field != "klamm.snapshot_cursor"
		})
	}

	records := f.Until(2)
	downgrade()
	records = append(records, f.Drain()...)
	downgrade()
	f.exec("INSERT INTO items VALUES (4, 'd'), (5, 'e'), (6, 'f')")
	records = append(records, f.Until(1)...)
	downgrade()
	f.Expect(append(records, f.Drain()...), "r[1 a] r[2 b] r[3 c] c[4 d] c[5 e] c[6 f]")
}

func TestASnapshotAloneLeavesNoSlot(t *testing.T) {
	f := newFixture(t, "snapshot.mode=initial_only")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Expect(f.Poll(), "r[1 a]")

	ctx, stop := context.WithCancel(f.Ctx)
	var polling sync.WaitGroup
	polling.Go(func() { _, _ = f.Task.Poll(ctx) })
	for f.value("SELECT count(*) FROM pg_replication_slots WHERE database = '$DB'") != "0" {
	}
	stop()
	polling.Wait()

	f.Crash()
	f.OK(f.Open(f.Env()))
}

func TestTheOtherSnapshotModes(t *testing.T) {
	f := newFixture(t, "snapshot.mode=when_needed")
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	f.Expect(f.Drain(), "r[1 a]")
	f.Crash()
	f.Expect(f.Drain(), "")

	f.Crash()
	f.exec("SELECT pg_drop_replication_slot('$DB')", "UPDATE items SET name = 'b'")
	f.Expect(f.Drain(), "r[1 b]")

	f.exec("DROP PUBLICATION dbz_publication", "UPDATE items SET name = 'c'")
	f.Expect(f.Until(1), "r[1 c]")

	f.Crash()
	f.Set("snapshot.mode=always")
	f.exec("INSERT INTO items VALUES (2, 'd')", "DELETE FROM items WHERE id = 1")
	f.Expect(f.Until(4), "c[2 d] d[1 <nil>] -[1] r[2 d]")
}
