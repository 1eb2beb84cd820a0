package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
)

const (
	citySize       = 10   // kilometers
	stepLength     = 0.12 // kilometers in one tick
	secondsPerTick = 15   // of the city's time
	maxWaiting     = 500
)

// point is a place, in kilometers from the city's northwest corner.
type point struct {
	X float64 `json:"x"`
	Y float64 `json:"y"`
}

func (p point) inCity() bool { return p.X >= 0 && p.X < citySize && p.Y >= 0 && p.Y < citySize }

// toward returns the place one step further on the grid of streets.
func (p point) toward(goal point) point {
	step := func(from, to float64) float64 { return min(max(to, from-stepLength), from+stepLength) }
	if p.X != goal.X {
		return point{step(p.X, goal.X), p.Y}
	}
	return point{p.X, step(p.Y, goal.Y)}
}

// randomCorner returns a street corner, most often near the center.
func randomCorner() point {
	street := func() float64 { return min(max(math.Round(10+4*rand.NormFloat64())/2, 0.5), citySize-0.5) }
	return point{street(), street()}
}

type driver struct {
	message
	goal  point
	ticks int // of the current trip
}

// fleet is the simulated drivers, and the riders that wait for one.
type fleet struct {
	drivers []driver
	waiting []message
}

// handle queues a request. For a tick, which has no ID, it moves the drivers and returns their positions.
func (f *fleet) handle(event message) (positions []message) {
	if event.ID != "" {
		// Simulated riders give up long before the queue is full, which leaves room for people.
		if len(f.waiting) < maxWaiting/20 || len(f.waiting) < maxWaiting && !strings.HasPrefix(event.ID, "rider-") {
			f.waiting = append(f.waiting, event)
		}
		return nil
	}
	for i := range f.drivers {
		d := &f.drivers[i]
		d.point, d.TripSeconds = d.toward(d.goal), 0
		d.ticks++
		switch arrived := d.point == d.goal; {
		case d.Status == "available" && len(f.waiting) > 0:
			d.Status, d.Rider, d.goal = "pickup", f.waiting[0].ID, f.waiting[0].point
			f.waiting = f.waiting[1:]
		case d.Status == "pickup" && arrived:
			d.Status, d.goal, d.ticks = "driving", randomCorner(), 0
		case d.Status == "driving" && arrived:
			d.Status, d.Rider, d.TripSeconds = "available", "", float64(d.ticks*secondsPerTick)
		}
		positions = append(positions, d.message)
	}
	return positions
}

func simulateDrivers(ctx context.Context, cluster kafka.Cluster, tick time.Duration) error {
	var f fleet
	for i := range 14 {
		start := randomCorner()
		f.drivers = append(f.drivers, driver{message: message{ID: fmt.Sprint("driver-", i), point: start, Status: "available"}, goal: start})
	}
	requests := read(cluster, riderTopic, kafka.SourceOptions[string, message]{Group: "rides-fleet"})
	ticks := every(tick, func() message { return message{} })
	return flow.FlatMap(flow.Merge(requests, ticks), f.handle).To(ctx, write(cluster, driverTopic))
}

func simulateRiders(ctx context.Context, cluster kafka.Cluster, tick time.Duration) error {
	requests := every(7*tick, func() message { return message{ID: fmt.Sprint("rider-", rand.Uint32()), point: randomCorner()} })
	return requests.To(ctx, write(cluster, riderTopic))
}

func every(interval time.Duration, next func() message) flow.Source[message] {
	return flow.FromSeq(func(yield func(message) bool) {
		for yield(next()) {
		}
	}).Throttle(1, interval)
}
