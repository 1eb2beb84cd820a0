//go:build unix

package postgres_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/testing/outage"
)

// node is a server of the test's own.
type node struct {
	*testing.T
	dir  string
	port int
}

// newNode needs the directory with PostgreSQL's programs in KLAMM_TEST_POSTGRES_BIN.
func newNode(t *testing.T) *node {
	if os.Getenv("KLAMM_TEST_POSTGRES_BIN") == "" {
		t.Skip("it needs PostgreSQL's programs in KLAMM_TEST_POSTGRES_BIN")
	}

	// The server may run as another user, who cannot enter the test's own directory.
	dir, err := os.MkdirTemp("", "klamm-postgres-")
	listener, listenErr := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, listenErr); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Chmod(dir, 0o777), listener.Close()); err != nil {
		t.Fatal(err)
	}

	n := &node{T: t, dir: dir, port: listener.Addr().(*net.TCPAddr).Port}
	t.Cleanup(func() {
		_ = n.command("pg_ctl", "stop", "-D", "data", "-m", "immediate").Run()
		_ = os.RemoveAll(dir)
	})
	return n
}

func (n *node) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(os.Getenv("KLAMM_TEST_POSTGRES_BIN"), name), args...)
	cmd.Dir = n.dir
	if os.Geteuid() == 0 { // PostgreSQL refuses root
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	return cmd
}

func (n *node) run(name string, args ...string) string {
	n.Helper()
	out, err := n.command(name, args...).CombinedOutput()
	if err != nil {
		n.Fatalf("%s: %v: %s", name, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (n *node) start() {
	n.run("pg_ctl", "start", "-D", "data", "-l", "log", "-o",
		fmt.Sprint("-h 127.0.0.1 -k '' -c wal_level=logical -c fsync=off -c hot_standby_feedback=on -c autovacuum=off -p ", n.port))
}

func (n *node) stop() { n.run("pg_ctl", "stop", "-D", "data", "-m", "fast") }

func (n *node) url(database string) string {
	return fmt.Sprintf("postgres://klamm@127.0.0.1:%d/%s", n.port, database)
}

func (n *node) sql(statement string) string {
	return n.run("psql", "-XAt", "-c", statement, n.url("postgres"))
}

func (n *node) address() string { return fmt.Sprint("127.0.0.1:", n.port) }

func (n *node) set(assignment string) {
	n.sql("ALTER SYSTEM SET " + assignment)
	n.sql("SELECT pg_reload_conf()")
}

func startPrimary(t *testing.T, pairs ...string) (*node, *fixture) {
	primary := newNode(t)
	primary.run("initdb", "-D", "data", "-U", "klamm", "-A", "trust", "--no-locale", "--no-sync")
	primary.start()

	f := newFixtureOn(t, primary.url("postgres"), append(pairs, "table.include.list=public.items")...)
	f.exec(items, "CREATE TABLE other (id int PRIMARY KEY)", "INSERT INTO items VALUES (1, 'a')")
	return primary, f
}

// moveTo points the connector and the test at another server.
func (f *fixture) moveTo(n *node) {
	conn, err := pgx.Connect(f.Ctx, n.url(f.name))
	f.OK(err)
	_ = f.conn.Close(f.Ctx)
	f.conn = conn
	f.Set(fmt.Sprint("database.port=", n.port))
}

func TestAFailoverSlotContinuesOnThePromotedStandby(t *testing.T) {
	for name, lost := range map[string]string{
		"level":                   "",
		"lagging by other tables": "INSERT INTO other SELECT generate_series(1, 5000)",
		"lagging":                 "INSERT INTO items VALUES (9, 'z')",
	} {
		t.Run(name, func(t *testing.T) {
			standby := newNode(t)
			primary, f := startPrimary(t, "slot.failover=true")
			f.needVersion(17)
			standby.run("pg_basebackup", "-D", "data", "-R", "-c", "fast", "-N", "-C", "-S", "standby", "-d", primary.url("postgres"))
			standby.start()
			f.Expect(f.Drain(), "r[1 a]")

			for standby.sql("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") != "1" {
				f.exec("SELECT pg_log_standby_snapshot()")
				f.Poll()                                                                                                // Drain would begin a transaction, which the slot would then have to catch up with
				_ = standby.command("psql", "-Xc", "SELECT pg_sync_replication_slots()", standby.url("postgres")).Run() // it may be too early
			}

			// The standby's copy of the slot does not have this change yet.
			f.exec("INSERT INTO items VALUES (2, 'b')")
			f.Expect(f.Drain(), "c[2 b]")
			for end := f.value("pg_current_wal_flush_lsn()"); standby.sql("SELECT pg_last_wal_replay_lsn() >= '"+end+"'") != "t"; {
			}
			standby.run("pg_ctl", "promote", "-D", "data")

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
			standby := newNode(t)
			primary, f := startPrimary(t, "slot.failover=true")
			f.needVersion(17)

			standby.run("pg_basebackup", "-D", "data", "-R", "-c", "fast", "-N", "-C", "-S", "standby", "-d", primary.url("postgres"))
			standby.start()
			standby.set("sync_replication_slots = on")
			primary.set("synchronized_standby_slots = 'standby'")

			relay := outage.NewRelay(t, new(outage.Network), primary.address())
			f.Through(outage.Login{Address: relay.Addr(), Timeout: 4 * outage.ShortTimeout})
			f.Expect(f.Drain(), "r[1 a]")

			for standby.sql("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") != "1" {
				f.exec("SELECT pg_log_standby_snapshot()")
				f.Poll()
				standby.sql("SELECT pg_reload_conf()") // wakes the worker that copies slots
			}
			f.exec("INSERT INTO items VALUES (2, 'b')")
			f.Expect(f.Drain(), "c[2 b]")

			standby.run("pg_ctl", "promote", "-D", "data")
			relay.Switch(standby.address())
			switch fate {
			case "crashes":
				primary.run("pg_ctl", "stop", "-D", "data", "-m", "immediate")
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
	restored := newNode(t)
	primary, f := startPrimary(t)
	f.Drain()
	f.Crash()

	primary.stop()
	if out, err := exec.Command("cp", "-pR", filepath.Join(primary.dir, "data"), restored.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	primary.start()
	f.moveTo(primary)
	f.exec("INSERT INTO other SELECT generate_series(1, 5000)", "INSERT INTO items VALUES (2, 'b')")
	f.Expect(f.Drain(), "c[2 b]")
	f.Crash()

	restored.start()
	f.moveTo(restored)
	f.exec("INSERT INTO items VALUES (3, 'c')")
	f.Stops("history")
	f.exec("INSERT INTO other SELECT generate_series(1, 20000)")
	f.Stops("history")
}
