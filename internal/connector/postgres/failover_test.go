//go:build unix

package postgres_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/pgserver"
)

func startPrimary(t *testing.T, pairs ...string) (*pgserver.Server, *fixture) {
	primary := pgserver.New(t)
	primary.Init()
	primary.Start()

	f := newFixtureOn(t, primary.URL("postgres"), append(pairs, "table.include.list=public.items")...)
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)", "INSERT INTO items VALUES (1, 'a')")
	return primary, f
}

// moveTo points the connector and the test at another server.
func (f *fixture) moveTo(n *pgserver.Server) {
	conn, err := pgx.Connect(f.Ctx, n.URL(f.name))
	f.OK(err)
	_ = f.conn.Close(f.Ctx)
	f.conn = conn
	f.Set(fmt.Sprint("database.port=", n.Port))
}

func TestAFailoverSlotContinuesOnThePromotedStandby(t *testing.T) {
	for name, lost := range map[string]string{
		"level":                   "",
		"lagging by other tables": "INSERT INTO other SELECT generate_series(1, 5000)",
		"lagging":                 "INSERT INTO items VALUES (9, 'z')",
	} {
		t.Run(name, func(t *testing.T) {
			standby := pgserver.New(t)
			primary, f := startPrimary(t, "slot.failover=true")
			f.needVersion(17)
			standby.Run("pg_basebackup", "-D", "data", "-R", "-c", "fast", "-N", "-C", "-S", "standby", "-d", primary.URL("postgres"))
			standby.Start()
			f.Expect(f.Drain(), "r[1 a]")

			for standby.SQL("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") != "1" {
				f.exec("SELECT pg_log_standby_snapshot()")
				f.Poll() // Drain would begin a transaction, which the slot would then have to catch up with

				// It may be too early.
				_ = standby.Command("psql", "-Xc", "SELECT pg_sync_replication_slots()", standby.URL("postgres")).Run()
			}

			// The standby's copy of the slot does not have this change yet.
			f.exec("INSERT INTO items VALUES (2, 'b')")
			f.Expect(f.Drain(), "c[2 b]")
			for end := f.value("pg_current_wal_flush_lsn()"); standby.SQL("SELECT pg_last_wal_replay_lsn() >= '"+end+"'") != "t"; {
			}
			standby.Run("pg_ctl", "promote", "-D", "data")

			if lost != "" {
				f.exec(lost)
				f.Drain()
			}
			f.Crash()
			f.moveTo(standby)
			f.exec("INSERT INTO items VALUES (3, 'c')", "INSERT INTO other SELECT generate_series(1, 9000)",
				"INSERT INTO items VALUES (4, 'd')")

			if name != "lagging" {
				f.Expect(f.Drain(), "c[3 c] c[4 d]")
				return
			}
			f.Stops("failover", "when_needed")
			f.Set("snapshot.mode=when_needed")
			f.Expect(f.Until(4), "r[1 a] r[2 b] r[3 c] r[4 d]")
		})
	}
}

// This is the setup that the manual recommends, behind one address. The old primary crashes, or goes on answering.
func TestATaskFollowsItsAddressThroughAFailover(t *testing.T) {
	for _, fate := range []string{"crashes", "falls silent", "answers"} {
		t.Run(fate, func(t *testing.T) {
			standby := pgserver.New(t)
			primary, f := startPrimary(t, "slot.failover=true")
			f.needVersion(17)

			standby.Run("pg_basebackup", "-D", "data", "-R", "-c", "fast", "-N", "-C", "-S", "standby", "-d", primary.URL("postgres"))
			standby.Start()
			standby.Set("sync_replication_slots = on")
			primary.Set("synchronized_standby_slots = 'standby'")

			relay := outage.NewRelay(t, new(outage.Network), primary.Address())
			f.Through(outage.Login{Address: relay.Addr(), Timeout: 4 * outage.ShortTimeout})
			f.Expect(f.Drain(), "r[1 a]")

			for standby.SQL("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") != "1" {
				f.exec("SELECT pg_log_standby_snapshot()")
				f.Poll()
				standby.SQL("SELECT pg_reload_conf()") // wakes the worker that copies slots
			}
			f.exec("INSERT INTO items VALUES (2, 'b')")
			f.Expect(f.Drain(), "c[2 b]")

			standby.Run("pg_ctl", "promote", "-D", "data")
			relay.Switch(standby.Address())
			switch fate {
			case "crashes":
				primary.Crash()
			case "falls silent":
				relay.Inject(outage.Fault{Lasting: true})
			}

			f.moveTo(standby)
			f.Through(outage.Login{Address: relay.Addr(), Timeout: time.Hour})
			f.exec("INSERT INTO items VALUES (3, 'c')", "UPDATE items SET name = 'z' WHERE id = 1")
			_ = f.Outage()

			relay.Heal()
			f.Expect(f.Drain(), "c[3 c] u[1 z]")
		})
	}
}

// Without a promotion, the timeline stays the same.
func TestAServerThatIsRestoredFromACopyFailsTheTask(t *testing.T) {
	restored := pgserver.New(t)
	primary, f := startPrimary(t)
	f.Drain()
	f.Crash()

	primary.Stop()
	if out, err := exec.Command("cp", "-pR", filepath.Join(primary.Dir, "data"), restored.Dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	primary.Start()
	f.moveTo(primary)
	f.exec("INSERT INTO other SELECT generate_series(1, 5000)", "INSERT INTO items VALUES (2, 'b')")
	f.Expect(f.Drain(), "c[2 b]")
	f.Crash()

	restored.Start()
	f.moveTo(restored)
	f.exec("INSERT INTO items VALUES (3, 'c')")
	f.Stops("history")
	f.exec("INSERT INTO other SELECT generate_series(1, 20000)")
	f.Stops("history")
}
