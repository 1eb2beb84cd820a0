package sim

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"
)

// Nemesis lets faults happen to a cluster of three machines whose clients belong to the caller. It takes one fault at a time, so
// topics with three replicas lose nothing.
type Nemesis struct{ r *run }

// NewNemesis returns a nemesis for a running cluster. Some faults move the first partition of topic.
func NewNemesis(c *Cluster, topic string) *Nemesis {
	return &Nemesis{&run{
		c:       c,
		load:    &load{c: c, seed: c.seed, topic: topic, partitions: 1, began: time.Now()},
		rand:    rand.New(rand.NewPCG(c.seed, 8)),
		careful: true,
		faults: []fault{
			kill, kill, powerOff, roll, pause, isolate, isolate, link, slow, drop, fill, broken, lag, hang, wipe, move,
		},
	}}
}

// Strike lets one fault last for up to ten seconds, and waits until all replicas are in sync again. It returns what has happened,
// and an error if the cluster does not recover.
func (n *Nemesis) Strike() (what string, err error) {
	r := n.r
	r.recover()

	what, heal := r.faults[r.rand.IntN(len(r.faults))](r)
	r.heal = append(r.heal, heal)
	time.Sleep(r.upTo(10 * time.Second))
	r.settle()

	if len(r.problems) > 0 {
		return what, errors.New(strings.Join(r.problems, "; "))
	}
	return what, nil
}
