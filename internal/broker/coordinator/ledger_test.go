package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ledger is a second machine for the engine, to show that it knows nothing about
// groups. It keeps numbers by name, some of them in transactions, and asks all brokers
// to confirm the ones that are announced, as a transaction coordinator asks them to
// write markers.
type ledger struct {
	numbers map[string]string
	pending map[int64][]machine.Record
	due     time.Time // when "clock" is set next; zero for never
}

func newLedger() *ledger {
	return &ledger{numbers: make(map[string]string), pending: make(map[int64][]machine.Record)}
}

const announced = "announced" // the value of a name that not all brokers have confirmed

func (l *ledger) Apply(r machine.Record) error {
	switch {
	case r.Control != machine.Data:
		for _, p := range l.pending[r.Producer.ID] {
			if r.Control == machine.Commit {
				l.numbers[string(p.Key)] = string(p.Value)
			}
		}
		delete(l.pending, r.Producer.ID)
	case r.Producer != nil:
		r.Key, r.Value = slices.Clone(r.Key), slices.Clone(r.Value)
		l.pending[r.Producer.ID] = append(l.pending[r.Producer.ID], r)
	case r.Value == nil:
		delete(l.numbers, string(r.Key))
	default:
		l.numbers[string(r.Key)] = string(r.Value)
	}
	return nil
}

// Loaded announces again what was not confirmed.
func (l *ledger) Loaded(env machine.Env) (out machine.Output, err error) {
	for _, name := range slices.Sorted(maps.Keys(l.numbers)) {
		if l.numbers[name] == announced {
			l.ask(name, env, &out)
		}
	}
	return out, nil
}

func (l *ledger) Expire(env machine.Env) (out machine.Output) {
	l.due = time.Time{}
	out.Records = append(out.Records, machine.Record{Key: []byte("clock"), Value: []byte(strconv.Itoa(env.Now.Second()))})
	return out
}

func (l *ledger) NextExpiry() time.Time { return l.due }

func (l *ledger) Idle() bool { return len(l.numbers)+len(l.pending) == 0 }

func (l *ledger) Snapshot(emit func(machine.Record)) {
	for name, n := range l.numbers {
		emit(machine.Record{Key: []byte(name), Value: []byte(n)})
	}
	for _, rs := range l.pending {
		for _, r := range rs {
			emit(r)
		}
	}
}

// ask requests a confirmation from every broker. The last one makes the name count.
func (l *ledger) ask(name string, env machine.Env, out *machine.Output) {
	brokers := env.Image.Brokers()
	left := len(brokers)
	for _, b := range brokers {
		out.Sends = append(out.Sends, machine.Send{To: b.ID, Request: &wire.HeartbeatRequest{GroupId: name}, Then: func(_ machine.Env, response wire.Message, err error) (out machine.Output) {
			if err != nil || response.(*wire.HeartbeatResponse).ErrorCode != 0 {
				panic(fmt.Sprint(response, err))
			}
			if left--; left == 0 {
				out.Records = append(out.Records, machine.Record{Key: []byte(name), Value: []byte("confirmed")})
			}
			return out
		}})
	}
}

type decision = machine.Decision[*ledger]

// set records a number, in the transaction of producer unless that is 0.
func set(name string, n int, producer int64) decision {
	return decision{Decide: func(_ *ledger, env machine.Env) (out machine.Output) {
		r := machine.Record{Key: []byte(name), Value: []byte(strconv.Itoa(n))}
		if producer != 0 {
			r.Producer = &machine.Producer{ID: producer, Epoch: 3}
		}
		out.Records = append(out.Records, r)
		out.Reply(env.Ticket, "set")
		return out
	}}
}

func end(producer int64, c machine.Control) decision {
	return decision{Decide: func(_ *ledger, env machine.Env) (out machine.Output) {
		out.Records = append(out.Records, machine.Record{Producer: &machine.Producer{ID: producer, Epoch: 3, Coordinator: 5}, Control: c})
		out.Reply(env.Ticket, "ended")
		return out
	}}
}

func announce(name string) decision {
	return decision{Decide: func(l *ledger, env machine.Env) (out machine.Output) {
		out.Records = append(out.Records, machine.Record{Key: []byte(name), Value: []byte(announced)})
		l.ask(name, env, &out)
		out.Reply(env.Ticket, "announced")
		return out
	}}
}

// numbers replies with all that counts.
var numbers = decision{ReadOnly: true, Decide: func(l *ledger, env machine.Env) (out machine.Output) {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(l.numbers)) {
		list = append(list, name+"="+l.numbers[name])
	}
	out.Reply(env.Ticket, strings.Join(list, " "))
	return out
}}

type ledgerMeter struct{ numbers *atomic.Int64 }

func (m ledgerMeter) update(l *ledger) { m.numbers.Store(int64(len(l.numbers))) }
func (m ledgerMeter) clear()           { m.numbers.Store(0) }

// books runs f beside a coordinator of ledgers on one partition. send is how it
// reaches other brokers.
func books(t *testing.T, send func(node int32, name string) error, f func(c *cluster, l *Shards[*ledger], metered *atomic.Int64)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		cfg := c.config()
		cfg.Send = func(_ context.Context, node int32, q wire.Message) (wire.Message, error) {
			return &wire.HeartbeatResponse{}, send(node, q.(*wire.HeartbeatRequest).GroupId)
		}
		metered := new(atomic.Int64)
		l := newShards(kind[*ledger]{
			topic: "__ledger", shortens: true, create: newLedger, loads: prometheus.NewHistogram(prometheus.HistogramOpts{}),
			meter: func() meter[*ledger] { return ledgerMeter{metered} },
			changed: func(d *metadata.Delta) decision {
				if len(d.Deleted) == 0 {
					return decision{}
				}
				return set("deleted", len(d.Deleted), 0)
			},
		}, cfg)
		c.topic, c.observe = "__ledger", l.Observe
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- l.Run(ctx) }()
		c.change(&wire.RegisterBrokerRecord{BrokerId: 1}, &wire.RegisterBrokerRecord{BrokerId: 2})
		c.elect(self, 1)
		f(c, l, metered)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func ask(c *cluster, l *Shards[*ledger], d decision) string {
	c.t.Helper()
	reply, err := l.Call(c.t.Context(), "", d)
	if err != nil {
		c.t.Fatal(err)
	}
	return reply.(string)
}

func TestAnyMachineCanBeHosted(t *testing.T) {
	books(t, nil, func(c *cluster, l *Shards[*ledger], metered *atomic.Int64) {
		ask(c, l, set("a", 1, 0))
		ask(c, l, set("b", 2, 0))
		if got := ask(c, l, numbers); got != "a=1 b=2" || metered.Load() != 2 {
			t.Errorf("%s, %d metered", got, metered.Load())
		}
		c.change(&wire.TopicRecord{Name: "t", TopicId: wire.UUID{9}})
		c.change(&wire.RemoveTopicRecord{TopicId: wire.UUID{9}})
		l.Do("", decision{Decide: func(l *ledger, env machine.Env) machine.Output {
			l.due = env.Now.Add(90 * time.Second)
			return machine.Output{}
		}}, NewPending())
		time.Sleep(2 * time.Minute)
		c.elect(self, 2)
		synctest.Wait()
		if got := ask(c, l, numbers); got != "a=1 b=2 clock=30 deleted=1" {
			t.Error(got)
		}
		c.elect(2, 3)
		synctest.Wait()
		if metered.Load() != 0 {
			t.Errorf("%d metered without leadership", metered.Load())
		}
		if _, err := l.Call(c.t.Context(), "", numbers); code.Of(err) != code.NotCoordinator {
			t.Error(err)
		}
	})
}

func TestTransactionsAreTheSameLiveAndReplayed(t *testing.T) {
	books(t, nil, func(c *cluster, l *Shards[*ledger], _ *atomic.Int64) {
		ask(c, l, set("a", 1, 7))
		ask(c, l, set("b", 1, 8))
		ask(c, l, set("c", 1, 9))
		ask(c, l, set("d", 1, 0))
		ask(c, l, end(7, machine.Commit))
		ask(c, l, end(8, machine.Abort))
		for epoch := range int32(2) {
			if got := ask(c, l, numbers); got != "a=1 d=1" {
				t.Errorf("epoch %d: %s", epoch+1, got)
			}
			c.elect(self, epoch+2)
			synctest.Wait()
		}
		// A snapshot replaces the log that the open transaction was in.
		p := c.parts[0]
		p.mu.Lock()
		p.segment = 10
		p.mu.Unlock()
		for i := range 100 {
			ask(c, l, set("d", i, 0))
		}
		if p.start < 10 {
			t.Errorf("the log starts at %d", p.start)
		}
		c.elect(self, 4)
		synctest.Wait()
		ask(c, l, end(9, machine.Commit))
		c.elect(self, 5)
		synctest.Wait()
		if got := ask(c, l, numbers); got != "a=1 c=1 d=99" {
			t.Error(got)
		}
	})
}

func TestRequestsToBrokersWaitForReplicationAndSurviveAReload(t *testing.T) {
	var mu sync.Mutex
	var sent []string
	var block chan struct{}
	send := func(node int32, name string) error {
		mu.Lock()
		sent = append(sent, fmt.Sprint(node, name))
		first := len(sent) <= 2
		mu.Unlock()
		if first {
			<-block
			return errors.New("the machine that asked is gone; it must not be told")
		}
		return nil
	}
	sentSoFar := func() string {
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(sent)
		return strings.Join(sent, " ")
	}
	books(t, send, func(c *cluster, l *Shards[*ledger], _ *atomic.Int64) {
		block = make(chan struct{})
		p := c.parts[0]
		p.hold()
		l.Do("", announce("x"), NewPending())
		synctest.Wait()
		if got := sentSoFar(); got != "" {
			t.Errorf("sent before the decision was replicated: %s", got)
		}
		p.release()
		synctest.Wait()
		if got := sentSoFar(); got != "1x 2x" {
			t.Errorf("sent %q", got)
		}
		c.elect(self, 2) // drops the machine; the next one asks again
		synctest.Wait()
		close(block)
		synctest.Wait()
		if got := sentSoFar(); got != "1x 1x 2x 2x" {
			t.Errorf("sent %q", got)
		}
		if got := ask(c, l, numbers); got != "x=confirmed" {
			t.Error(got)
		}
	})
}
