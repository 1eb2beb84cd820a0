package jdbc_test

import (
	"context"
	"database/sql"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/jdbc"
	"github.com/klamm/klamm/internal/testing/outage"
)

// relayed is a task's connection through a relay.
type relayed struct {
	*database.DB
	relay  *outage.Relay
	stalls chan string
	ctx    context.Context
}

func (f *fixture) relayed(direction database.Direction) *relayed {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	f.Cleanup(cancel)
	r := &relayed{relay: outage.NewRelay(f.T, new(outage.Network), f.parsedURL().Host), stalls: make(chan string, 100), ctx: ctx}

	u := f.parsedURL()
	u.Host = r.relay.Addr()
	env := f.env(jdbc.Sink{}, "connection.url=jdbc:"+u.String(), "klamm.silence.timeout.ms=1000")
	env.ShowStall = func(reason string) func() {
		r.stalls <- reason
		return func() {}
	}

	var err error
	r.DB, err = database.OpenWith(ctx, env, database.Options{UserKey: "connection.user", Direction: direction})
	f.must(err)
	f.Cleanup(func() { _ = r.Close() })
	return r
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// insertIn begins a transaction that holds the lock on a key.
func (f *fixture) insertIn(ctx context.Context, db *database.DB, key string) *sql.Tx {
	tx, err := db.BeginTx(ctx, nil)
	f.must(err)
	f.Cleanup(func() { _ = tx.Rollback() })

	_, err = tx.ExecContext(ctx, "INSERT INTO "+f.table+" (id) VALUES ("+key+")")
	f.must(err)
	return tx
}

func TestANewConnectionEndsTheSessionOfASilentOneAndNoOther(t *testing.T) {
	eachServer(t, func(shared *fixture) {
		f := shared.withTable(shared.T)
		r := f.relayed(0) // MySQL would end a sink's session by itself
		other := f.insertIn(r.ctx, f.db, "2")

		lost := f.insertIn(r.ctx, r.DB, "1")
		r.relay.Freeze()
		if err := r.Wrap("commit", lost.Commit()); !connect.IsRetriable(err) {
			f.Fatalf("got %v, want an outage", err)
		}

		f.must(f.insertIn(r.ctx, r.DB, "1").Commit())
		f.must(other.Commit())
		f.equal(f.rows("SELECT count(*) FROM "+f.table), "2")
	})
}

func TestOnlyItsOwnStatementKeepsAConnectionWaiting(t *testing.T) {
	eachServer(t, func(shared *fixture) {
		f := shared.withTable(shared.T)
		busy, frozen := f.relayed(0), f.relayed(0)
		blocker := f.insertIn(busy.ctx, f.db, "1")

		done := make(chan error, 1)
		go func() {
			_, err := busy.ExecContext(busy.ctx, "INSERT INTO "+f.table+" (id) VALUES (1)")
			done <- err
		}()

		select {
		case err := <-done:
			f.Fatalf("the wait for a lock has ended with %v, and without a stall", err)
		case reason := <-busy.stalls:
			if !strings.Contains(reason, f.pick("", "waits for the transaction of process", "has not answered")) {
				f.Errorf("got the stall %q", reason)
			}
		}

		tx := f.insertIn(frozen.ctx, frozen.DB, "2")
		frozen.relay.Freeze()
		if err := tx.Commit(); err == nil || frozen.ctx.Err() != nil || len(frozen.stalls) > 0 {
			f.Errorf("got %v after %d stalls, want silence", err, len(frozen.stalls))
		}

		f.must(blocker.Rollback())
		f.must(<-done)
	})
}

func TestTheServerLimitsThePausesInASinksTransaction(t *testing.T) {
	eachServer(t, func(f *fixture) {
		r := f.relayed(database.Writing)
		tx, err := r.BeginWrite(r.ctx)
		f.must(err)
		defer func() { _ = tx.Rollback() }()

		var limit string
		query := f.pick("", "SHOW idle_in_transaction_session_timeout", "SELECT CONCAT(@@wait_timeout, 's')")
		f.must(tx.QueryRow(query).Scan(&limit))
		f.equal(limit, "11s")
	})
}
