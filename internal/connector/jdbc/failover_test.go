//go:build unix

package jdbc_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
	"github.com/klamm/klamm/internal/testing/pgserver"
)

// pair is a primary and its standby, with a source and a sink that have copied row 1. Their user has no special rights, and
// their URL has both servers, so it leads to the standby once the primary is down.
type pair struct {
	*fixture
	primary, standby *pgserver.Server
	source           *source
	sink             connect.SinkTask
	next             int // the sink's offset
	accepted         string
}

func newPair(t *testing.T) *pair {
	p := &pair{primary: pgserver.New(t), standby: pgserver.New(t), next: 1}
	p.primary.Init()
	p.primary.Start()
	p.primary.SQL(`CREATE USER plain; CREATE TABLE other (id int); CREATE TABLE input (id int PRIMARY KEY);
		CREATE TABLE output (id int PRIMARY KEY, name text); GRANT ALL ON input, output TO plain`)
	p.standby.Run("pg_basebackup", "-D", "data", "-R", "-c", "fast", "-N", "-d", p.primary.URL("postgres"))
	p.standby.Start()

	url := fmt.Sprintf("jdbc:postgresql://%s,%s/postgres?user=plain", p.primary.Address(), p.standby.Address())
	p.fixture = &fixture{T: t, url: url, table: "output"}
	p.source = p.fixture.source("mode=incrementing", "table.whitelist=input")
	p.restart()
	t.Cleanup(func() { _ = p.sink.Close() })

	p.copy(p.primary)
	p.catchUp()
	return p
}

// restart gives both connectors new tasks, which get what a worker would have stored.
func (p *pair) restart() {
	var note string
	if p.sink != nil {
		note = p.sink.(connect.Verifier).Note(origin)
		_ = p.sink.Close()
	}

	env := p.env(jdbc.Sink{}, upserts...)
	env.CheckLoss = p.checkLoss

	var err error
	if p.sink, err = (jdbc.Sink{}).OpenSink(p.Context(), connect.SinkEnv{Env: env}); err != nil {
		p.Fatal(err)
	}
	p.sink.(connect.Verifier).Adopt(origin, int64(p.next), note)

	p.source.crash()
	p.source.checkLoss = p.checkLoss
	if err := p.source.open(); err != nil {
		p.Fatal(err)
	}
}

func (p *pair) checkLoss(l connect.Loss) error {
	if strings.Contains(p.accepted, l.Position) {
		return nil
	}
	return &l
}

// write repeats an attempt that has met the old connection.
func (p *pair) write() error {
	records := []connect.Record{p.record(person, p.next, "a")}
	err := p.sink.Put(p.Context(), records)
	if connect.IsRetriable(err) {
		err = p.sink.Put(p.Context(), records)
	}
	return err
}

// copy passes one more row through each connector.
func (p *pair) copy(server *pgserver.Server) {
	p.Helper()
	server.SQL(fmt.Sprintf("INSERT INTO input VALUES (%d)", p.next))
	p.equal(p.source.ids(), fmt.Sprint(p.next))

	if err := p.write(); err != nil {
		p.Fatal(err)
	}
	p.next++
}

func (p *pair) catchUp() {
	end := p.primary.SQL("SELECT pg_current_wal_flush_lsn()")
	for p.standby.SQL("SELECT pg_last_wal_replay_lsn() >= '"+end+"'") != "t" {
	}
}

// cut stops the replication.
func (p *pair) cut() {
	p.standby.Set("primary_conninfo = ''")
	for p.standby.SQL("SELECT count(*) FROM pg_stat_wal_receiver") != "0" {
	}
}

// failOver also lets the new primary use the positions and the transaction ids of what it has lost.
func (p *pair) failOver() {
	p.primary.Crash()
	p.standby.SQL("SELECT pg_promote()")
	p.standby.SQL("DO $$ BEGIN FOR i IN 1..20 LOOP INSERT INTO other SELECT generate_series(1, 1000); COMMIT; END LOOP; END $$")
}

// sourceLoss returns the error at which the source stops, after it has stored its evidence.
func (p *pair) sourceLoss() error {
	records, err := p.source.Poll(p.Context())
	if err != nil {
		return err
	}

	for _, r := range records {
		p.equal(r.Topic, "")
		p.source.offsets[fmt.Sprint(r.SourcePartition)] = r.SourceOffset
	}
	_, err = p.source.Poll(p.Context())
	return err
}

func TestBothConnectorsStopAfterAFailoverToAStandbyThatLagged(t *testing.T) {
	p := newPair(t)
	p.cut()
	p.copy(p.primary)
	p.copy(p.primary)
	p.failOver()

	p.fails(p.write(), "lagged", "topic origin, partition 2 from offset 2")
	p.equal(p.standby.SQL("SELECT count(*) FROM output"), "1")
	p.restart()
	sinkLoss, sourceLoss := p.sink.(connect.Verifier).Verify(p.Context()), p.sourceLoss()
	p.fails(sinkLoss, "from offset 2")
	p.fails(sourceLoss, "lagged", `table public.input at {"incrementing":3}`)

	// The server forgets where it was promoted, but the connectors do not.
	p.standby.Stop()
	p.standby.Start()
	p.restart()
	p.equal(fmt.Sprint(p.write(), p.sourceLoss()), fmt.Sprint(sinkLoss, sourceLoss))

	// An acceptance is needed only once.
	p.accepted = errors.Join(sinkLoss, sourceLoss).Error()
	p.restart()
	p.copy(p.standby)
	p.accepted = ""
	p.restart()
	p.copy(p.standby)
}

func TestEarlierOffsetsRepairAFailover(t *testing.T) {
	p := newPair(t)
	p.cut()
	p.copy(p.primary)
	p.failOver()

	p.next = 2
	p.source.offsets["map[protocol:1 table:public.input]"] = map[string]any{"incrementing": int64(1)}
	p.restart()
	p.copy(p.standby)
}

func TestRestartsAndAFailoverWithoutLossStopNothing(t *testing.T) {
	p := newPair(t)
	for _, end := range []func(){p.primary.Crash, p.primary.Stop} {
		end()
		p.primary.Start()
		p.restart()
		p.copy(p.primary)
	}

	p.standby.Stop() // it would wait before it connects again
	p.standby.Start()
	p.catchUp()
	p.cut()
	p.primary.SQL("INSERT INTO other VALUES (1)")
	p.equal(p.source.ids(), "")

	p.failOver()
	p.restart()
	p.copy(p.standby)
}

func TestASynchronousStandbyMayLackTheEndOfTheLog(t *testing.T) {
	p := newPair(t)
	p.primary.Set("synchronous_standby_names = '*'")
	for p.primary.SQL("SELECT sync_state FROM pg_stat_replication") != "sync" {
	}

	p.copy(p.primary)
	p.primary.SQL("INSERT INTO input VALUES (3)")
	p.catchUp()
	p.cut()
	p.primary.SQL("SET synchronous_commit = local; INSERT INTO other VALUES (1)")
	p.equal(p.source.ids(), "3")

	p.failOver()
	p.next = 4
	p.restart()
	p.copy(p.standby)
}

func TestASourceMayReadFromAStandby(t *testing.T) {
	p := newPair(t)
	p.primary.SQL("INSERT INTO input VALUES (2)")
	p.catchUp()
	p.primary.Crash()

	s := p.fixture.source("mode=incrementing", "table.whitelist=input", "klamm.open.transactions=warn")
	s.offsets = p.source.offsets
	p.equal(s.ids(), "2")

	p.standby.SQL("SELECT pg_promote()")
	p.standby.SQL("INSERT INTO input VALUES (3)")
	p.equal(s.ids(), "3")
}
