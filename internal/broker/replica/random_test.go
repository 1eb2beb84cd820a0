package replica_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
)

// client produces to whoever leads, and remembers what was acknowledged. What it did not get an answer for may or
// may not be in the log.
type client struct {
	c       *cluster
	next    int
	waiting map[string]<-chan code.Error
	acked   []string
}

func (p *client) send(n int) {
	image := p.c.Image()
	t := image.Topic("t")
	b := p.c.brokers[t.Partitions[0].Leader]
	if b == nil {
		return
	}
	for range n {
		p.next++
		v := fmt.Sprint(p.next)
		p.waiting[v] = b.send(1, v, 20*time.Second)
	}
}

// collect notes the answers that have arrived, or waits for all of them.
func (p *client) collect(all bool) {
	for v, answer := range p.waiting {
		if !all && len(answer) == 0 {
			continue
		}
		if <-answer == code.None {
			p.acked = append(p.acked, v)
		}
		delete(p.waiting, v)
	}
}

// wait waits until a record is acknowledged or lost, but not for long.
func (p *client) wait(most time.Duration) {
	for v, answer := range p.waiting {
		select {
		case e := <-answer:
			got := make(chan code.Error, 1)
			got <- e
			p.waiting[v] = got
		case <-time.After(most):
		}
		return
	}
}

// Three brokers crash and return at random while a client produces with acks=all and min.insync.replicas=2. In a
// durable topic, they lose power, also all at the same time. In a page-cache topic, only processes end. No
// acknowledged record may be missing, and all replicas must be identical, byte for byte.
func TestReplicasAreIdenticalAfterRandomFailovers(t *testing.T) {
	seeds := 30
	if testing.Short() {
		seeds = 4
	}
	for seed := range uint64(seeds) {
		for _, durable := range []bool{true, false} {
			if t.Run(fmt.Sprintf("seed=%d,durable=%t", seed, durable), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { failovers(t, seed, durable) })
			}); t.Failed() {
				return
			}
		}
	}
}

func failovers(t *testing.T, seed uint64, durable bool) {
	r := rand.New(rand.NewPCG(seed, 1))
	c := newClusterWith(t, 3, 2)
	c.topic("t", 1, 1, all, fmt.Sprint("flush.before.ack=", durable), "min.insync.replicas=2", "segment.bytes=2000")
	p := &client{c: c, waiting: map[string]<-chan code.Error{}}
	for range 100 {
		b := c.brokers[int32(1+r.IntN(3))]
		switch r.IntN(11) {
		case 0:
			if b.running() {
				t.Logf("crash %d", b.id)
				b.crash(r.Uint64(), durable)
			}
		case 1, 2:
			if !b.running() {
				t.Logf("start %d", b.id)
				b.start()
			}
		case 3:
			c.sever(b.id, r.IntN(3) == 0, 1, 2, 3)
		case 4:
			if b.running() {
				must(t, b.set.Move(b.partition("t"), b.path(r.IntN(2))))
			}
		default:
			p.send(1 + r.IntN(5))
		}
		if r.IntN(2) == 0 {
			p.wait(time.Duration(r.IntN(30)) * time.Millisecond)
		}
		p.collect(false)
	}
	for _, b := range c.brokers {
		c.sever(b.id, false, all...)
		if !b.running() {
			b.start()
		}
	}
	leader := c.leader("t")
	until(t, leader, "all replicas in sync", func() bool {
		b := leader.Log().Bounds()
		return len(leader.ISR()) == 3 && leader.HighWatermark() == b.End
	})
	p.collect(true)
	end := leader.HighWatermark()
	have := c.brokers[c.Image().Topic("t").Partitions[0].Leader]
	values := have.values("t", end)
	for _, v := range p.acked {
		if !slices.Contains(values, v) {
			t.Errorf("record %s was acknowledged and is lost", v)
		}
	}
	want := have.raw("t", end)
	for _, b := range c.brokers {
		o := b.partition("t")
		until(t, o, "the leader's log", func() bool { return o.Log().Bounds().End >= end })
		if !bytes.Equal(b.raw("t", end), want) {
			t.Errorf("broker %d has %v, and the leader %d has %v", b.id, b.values("t", end), have.id, values)
		}
	}
	t.Logf("%d records, %d of %d acknowledged", len(values), len(p.acked), p.next)
}
