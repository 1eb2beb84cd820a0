//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// attack is one fault, or two at a time on two nodes.
type attack []fault

func (a attack) name() string {
	var names []string
	for _, f := range a {
		names = append(names, f.name)
	}
	return strings.Join(names, "+")
}

// hold is how long the faults last at least.
func (a attack) hold() (longest time.Duration) {
	for _, f := range a {
		longest = max(longest, f.hold)
	}
	return longest
}

// begin lets the faults happen to their victims.
func (a attack) begin(ctx context.Context, c *cluster, victims []*node) error {
	var errs []error
	for i, f := range a {
		if err := f.begin(ctx, c, victims[i]); err != nil {
			errs = append(errs, fmt.Errorf("%s on node %d: %w", f.name, victims[i].id, err))
		}
	}
	return errors.Join(errs...)
}

// end undoes them in reverse order, also when ctx has ended.
func (a attack) end(ctx context.Context, c *cluster, victims []*node) error {
	var errs []error
	for i, f := range slices.Backward(a) {
		if err := f.end(context.WithoutCancel(ctx), c, victims[i]); err != nil {
			errs = append(errs, fmt.Errorf("end %s on node %d: %w", f.name, victims[i].id, err))
		}
	}
	return errors.Join(errs...)
}

// pairs draws n different pairs of what single faults there are.
func pairs(single []attack, n int, rng *rand.Rand) (drawn []attack) {
	var all []attack
	for _, a := range single {
		for _, b := range single {
			if !a[0].alone && !b[0].alone && !b[0].first && (a[0].name != b[0].name || a[0].needs == nil) {
				all = append(all, attack{a[0], b[0]})
			}
		}
	}
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(n, len(all))]
}

// result is the figures of one attack.
type result struct {
	acked, forgotten    int
	gaps, fresh, inSync []time.Duration
}

func (r *result) String() string {
	s := fmt.Sprintf("%d acknowledged, 0 lost, 0 duplicated, longest gap %s, in sync after %s", r.acked, spread(r.gaps),
		spread(r.inSync))
	if r.forgotten > 0 {
		s = fmt.Sprintf("%d acknowledged, %d lost that were only in page caches, 0 duplicated, longest gap %s, in "+
			"sync after %s", r.acked, r.forgotten, spread(r.gaps), spread(r.inSync))
	}
	if len(r.fresh) > 0 {
		s += ", fresh client after " + spread(r.fresh)
	}
	return s
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }

// spread is the worst and, if there are several, the median.
func spread(ds []time.Duration) string {
	if len(ds) == 0 {
		return "-"
	}
	ds = slices.Sorted(slices.Values(ds))
	if len(ds) == 1 {
		return milliseconds(ds[0])
	}
	return fmt.Sprintf("%s (median %d)", milliseconds(ds[len(ds)-1]), ds[len(ds)/2].Milliseconds())
}

// run lets it happen as often as asked, under load, and checks what is left.
func (a attack) run(ctx context.Context, c *cluster, number int) (*result, error) {
	res := &result{}
	durable, cached := fmt.Sprintf("durable-%d", number), fmt.Sprintf("cached-%d", number)
	topics := []string{durable, cached}
	if err := c.createTopic(ctx, durable, partitions, map[string]*string{"flush.messages": kadm.StringPtr("1"),
		"cleanup.policy": kadm.StringPtr("compact"), "segment.ms": kadm.StringPtr("2000"),
		"min.cleanable.dirty.ratio": kadm.StringPtr("0.1")}); err != nil {
		return res, fmt.Errorf("create topic: %w", err)
	}
	inCache := map[string]*string{}
	if c.o.broker == "klamm" {
		inCache["flush.before.ack"] = kadm.StringPtr("false")
	}
	if err := c.createTopic(ctx, cached, partitions, inCache); err != nil {
		return res, fmt.Errorf("create topic: %w", err)
	}
	log, err := os.Create(filepath.Join(c.o.dir, a.name()+".producers"))
	if err != nil {
		return res, err
	}
	defer log.Close()
	l, err := startLoad(ctx, c.addrs(), c.as(loader, loader, c.nodes...), log, fmt.Sprintf("readers-%d", number), topics...)
	if err != nil {
		return res, err
	}
	defer l.close()
	c.watched = append(topics, "__consumer_offsets")
	for range c.o.rounds {
		if err := a.happen(ctx, c, l, res); err != nil {
			return res, err
		}
	}
	return res, a.check(ctx, c, l, res)
}

// happen is one round.
func (a attack) happen(ctx context.Context, c *cluster, l *load, res *result) error {
	if err := errors.Join(c.awaitInSync(ctx, time.Minute, c.watched...), l.awaitAll(ctx, time.Now(), time.Minute)); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	victims, err := a.victims(ctx, c)
	if err != nil {
		return err
	}
	partition, err := c.leads(ctx, victims[0], l.topics[0])
	if err != nil {
		return err
	}
	var users *staff
	changed := make(chan error, 1)
	if c.tls != nil {
		if users, err = c.employ(ctx, l.topics[0], len(res.gaps)); err != nil {
			return err
		}
	}
	if err := pause(ctx, 300*time.Millisecond); err != nil {
		return err
	}
	l.watch()
	begun := time.Now()
	for _, f := range a {
		c.mayEnd = c.mayEnd || f.ends
	}
	defer func() { c.mayEnd = false }()
	l.note("%s begins on node %d", a.name(), victims[0].id)
	begin := a.begin(ctx, c, victims)
	if users != nil {
		go func() { changed <- users.change(ctx, c) }()
	}
	var works error
	switch {
	case begin != nil || a.hold() == 0:
	case len(a) > 1 || len(c.nodes) < 3: // without a majority, nothing need work until one is back
		works = pause(ctx, a.hold())
	default:
		if a[0].fresh && partition >= 0 {
			took, err := l.freshClient(ctx, l.topics[0], partition)
			if works = err; err == nil {
				res.fresh = append(res.fresh, took)
			}
		}
		if works == nil {
			works = l.awaitAll(ctx, begun.Add(a.hold()), time.Minute)
		}
		if works != nil {
			works = fmt.Errorf("with node %d in trouble: %w", victims[0].id, works)
		}
	}
	if works != nil {
		c.dump(a.name() + "-during")
	}
	if !c.mayEnd {
		works = errors.Join(works, c.supervise())
	}
	healed := time.Now()
	l.note("%s ends", a.name())
	end := a.end(ctx, c, victims)
	if users != nil {
		end = errors.Join(end, <-changed)
	}
	if err := errors.Join(begin, works, end); err != nil {
		return err
	}
	if err := c.awaitInSync(ctx, 2*time.Minute, c.watched...); err != nil {
		return fmt.Errorf("after the fault: %w", err)
	}
	res.inSync = append(res.inSync, time.Since(healed))
	l.note("all replicas are in sync")
	if users != nil {
		if err := users.check(ctx, c); err != nil {
			return err
		}
	}
	if err := l.awaitAll(ctx, time.Now(), time.Minute); err != nil {
		return fmt.Errorf("after the fault: %w", err)
	}
	res.gaps = append(res.gaps, l.longestGap())
	return c.rebalance(ctx, l.topics...)
}

// victims returns a node for each fault, each a different one.
func (a attack) victims(ctx context.Context, c *cluster) (victims []*node, err error) {
	active, err := c.controller(ctx)
	if err != nil {
		return nil, err
	}
	for _, f := range a {
		at := active.id - 1 // its index, from which we look for one that is free
		if f.on == leader {
			at++
		}
		for slices.Contains(victims, c.nodes[at%len(c.nodes)]) {
			at++
		}
		victims = append(victims, c.nodes[at%len(c.nodes)])
	}
	return victims, nil
}

// check ends the load and looks at what is left of it.
func (a attack) check(ctx context.Context, c *cluster, l *load, res *result) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("not within two minutes"))
	defer cancel()
	if err := l.finish(ctx); err != nil {
		return err
	}
	for i, led := range l.ledgers {
		v, err := verify(ctx, c.addrs(), led)
		if err != nil {
			return err
		}
		res.acked += v.acked
		if a[0].power >= len(c.nodes) && i == 1 { // the topic in the page cache
			res.forgotten = v.lost
			continue
		}
		if led.reset > 0 || v.lost+v.duplicated+v.disordered > 0 {
			return fmt.Errorf("%d acknowledged, %d lost, %d duplicated, %d out of place, %d times a producer's "+
				"state was lost: %s", v.acked, v.lost, v.duplicated, v.disordered, led.reset, v)
		}
		if err := l.group.await(ctx, led.topic, v.ends); err != nil {
			return err
		}
	}
	return nil
}
