package flow_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/internal/testing/interrupt"
)

var errBroken = errors.New("broken")

// counter is a reader of the numbers from next to end-1.
type counter struct {
	next, end int
	ack       func(int)
	closeErr  error
	closed    atomic.Bool
}

func (c *counter) Read(context.Context) (int, func(), error) {
	if c.next == c.end {
		return 0, nil, io.EOF
	}
	n := c.next
	c.next++
	return n, func() {
		if c.closed.Load() {
			panic("ack after Close")
		}
		if c.ack != nil {
			c.ack(n)
		}
	}, nil
}

func (c *counter) Close() error {
	c.closed.Store(true)
	return c.closeErr
}

func (c *counter) source() flow.Source[int] {
	return flow.Open(func(context.Context) (flow.Reader[int], error) { return c, nil })
}

func stalled[T any]() flow.Sink[T] { return flow.ToChan(make(chan T)) }

func same(_ context.Context, n int) (int, error) { return n, nil }

// stages returns a flow for each operator that passes all elements on.
func stages() map[string]flow.Flow[int, int] {
	type source = flow.Source[int]
	return map[string]flow.Flow[int, int]{
		"buffer":   func(s source) source { return s.Buffer(4, flow.Backpressure) },
		"throttle": func(s source) source { return s.Throttle(2, time.Second) },
		"async":    func(s source) source { return flow.MapAsync(s, 4, same) },
		"merge":    func(s source) source { return flow.Merge(s, flow.Of[int]()) },
		"batch":    func(s source) source { return flow.FlatMap(flow.Batch(s, 4, time.Second), slices.Clone[[]int]) },
		"scan":     func(s source) source { return flow.Scan(s, 0, func(_, n int) int { return n }) },
		"zip": func(s source) source {
			return flow.Zip(s, flow.Of(make([]int, 99)...), func(a, _ int) int { return a })
		},
	}
}

func eachStage(t *testing.T, test func(*testing.T, flow.Flow[int, int])) {
	for name, stage := range stages() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, stage) })
		})
	}
}

func TestOperatorsKeepTheOrderAndRunAgain(t *testing.T) {
	eachStage(t, func(t *testing.T, stage flow.Flow[int, int]) {
		want := []int{3, 1, 4, 1, 5, 9, 2, 6, 5, 3, 5}
		s := stage(flow.Of(want...)).Take(10)
		for range 2 {
			if got, err := s.Collect(t.Context()); err != nil || !slices.Equal(got, want[:10]) {
				t.Errorf("got %v, %v", got, err)
			}
		}
	})
}

func TestAStalledSinkStopsTheSource(t *testing.T) {
	eachStage(t, func(t *testing.T, stage flow.Flow[int, int]) {
		c := &counter{end: -1, ack: func(n int) { t.Errorf("%d was acknowledged", n) }}
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Hour, errBroken)
		defer cancel()
		err := stage(c.source()).To(ctx, flow.Broadcast(stalled[int](), flow.Balance(stalled[int](), stalled[int]())))
		if err != errBroken || c.next > 12 || !c.closed.Load() {
			t.Errorf("error %v after %d elements, closed: %t", err, c.next, c.closed.Load())
		}
	})
}

func TestErrorsAndPanicsEndTheRunWithTheirCause(t *testing.T) {
	eachStage(t, func(t *testing.T, stage flow.Flow[int, int]) {
		for _, fail := range []func() error{func() error { return errBroken }, func() error { panic(errBroken) }} {
			endless := func() flow.Source[int] { return stage((&counter{end: -1}).source()) }
			source := stage(flow.FromSeq2(func(yield func(int, error) bool) { yield(0, fail()) }))
			sink := flow.ForEach(func(context.Context, int) error { return fail() })
			mapped := flow.MapAsync(endless(), 2, func(context.Context, int) (int, error) { return 0, fail() })
			errs := []error{
				flow.Merge(endless(), source).To(t.Context(), stalled[int]()),
				source.To(t.Context(), flow.Balance(stalled[int]())),
				stage(mapped).To(t.Context(), stalled[int]()),
				endless().To(t.Context(), sink),
				endless().To(t.Context(), flow.Broadcast(stalled[int](), sink)),
			}
			for _, err := range source.All(t.Context()) {
				errs = append(errs, err)
			}
			for i, err := range errs {
				if !errors.Is(err, errBroken) || errors.Is(err, context.Canceled) || len(errs) != 6 {
					t.Errorf("run %d of %d: %v", i, len(errs), err)
				}
			}
		}
	})
}

func TestGoexitAndFailedCloseAreErrors(t *testing.T) {
	exits := flow.Map(flow.Of(1), func(int) int { runtime.Goexit(); return 0 })
	if _, err := exits.Buffer(1, flow.Backpressure).Collect(t.Context()); err == nil {
		t.Error("no error after Goexit")
	}
	if _, err := (&counter{closeErr: errBroken}).source().Collect(t.Context()); err != errBroken {
		t.Errorf("got %v", err)
	}
}

func TestLeavingALoopEndsTheRun(t *testing.T) {
	eachStage(t, func(t *testing.T, stage flow.Flow[int, int]) {
		for _, want := range []any{nil, "mine"} {
			c := &counter{end: -1, ack: func(n int) {
				if n >= 5 {
					t.Errorf("%d was acknowledged", n)
				}
			}}
			func() {
				defer func() {
					if got := recover(); got != want || !c.closed.Load() {
						t.Errorf("recovered %v, closed: %t", got, c.closed.Load())
					}
				}()
				for n := range stage(c.source()).All(t.Context()) {
					if n == 5 && want != nil {
						panic(want)
					} else if n == 5 {
						break
					}
				}
			}()
		}
	})
}

// paced returns the numbers from 0 to n-1, one a second.
func paced(n int) flow.Source[int] { return (&counter{end: n}).source().Throttle(1, time.Second) }

func TestOverflowStrategies(t *testing.T) {
	for overflow, want := range map[flow.Overflow]string{
		flow.Backpressure: "[0 1 2 3 4 5 6 7] <nil>",
		flow.DropOldest:   "[0 5 6 7] <nil>",
		flow.DropNew:      "[0 1 2 3] <nil>",
		flow.DropBuffer:   "[0 7] <nil>",
		flow.Fail:         "[0] " + flow.ErrOverflow.Error(),
	} {
		synctest.Test(t, func(t *testing.T) {
			slow := flow.Map(paced(8).Buffer(3, overflow), func(n int) int { time.Sleep(time.Minute); return n })
			if got := fmt.Sprint(slow.Collect(t.Context())); got != want {
				t.Errorf("strategy %d: got %s, want %s", overflow, got, want)
			}
		})
	}
}

// timeline returns each element with the time at which it arrives.
func timeline[T any](t *testing.T, s flow.Source[T]) string {
	began := time.Now()
	return fmt.Sprint(flow.Map(s, func(v T) string { return fmt.Sprint(v, "@", time.Since(began)) }).Collect(t.Context()))
}

func TestOperatorsKeepTheirTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wait := func(_ context.Context, n int) (int, error) { time.Sleep(time.Duration(n) * time.Second); return n, nil }
		idle := flow.FromChan(make(chan int))
		for _, c := range [][2]string{
			{timeline(t, flow.Of(1, 2, 3, 4, 5).Throttle(2, time.Second)), "[1@0s 2@0s 3@1s 4@1s 5@2s] <nil>"},
			{timeline(t, flow.Batch(paced(5), 9, 2500*time.Millisecond)), "[[0 1 2]@2.5s [3 4]@4s] <nil>"},
			{timeline(t, flow.Batch(paced(3), 2, time.Hour)), "[[0 1]@1s [2]@2s] <nil>"},
			{timeline(t, flow.Batch(paced(2), 9, 0)), "[[0]@0s [1]@1s] <nil>"},
			{timeline(t, flow.MapAsync(flow.Of(3, 1, 2, 1), 2, wait)), "[3@3s 1@3s 2@5s 1@5s] <nil>"},
			{timeline(t, flow.Zip(idle, flow.Of[int](), func(a, b int) int { return a })), "[] <nil>"},
			{timeline(t, flow.Merge(idle, paced(9)).Take(2)), "[0@0s 1@1s] <nil>"},
		} {
			if c[0] != c[1] {
				t.Errorf("got %s, want %s", c[0], c[1])
			}
		}
	})
}

func TestFanOutEndsWithItsFirstSink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, other := make(chan int, 9), make(chan int, 9)
		take := func(s flow.Source[int]) flow.Source[int] { return s.Take(2) }
		err := paced(-1).To(t.Context(), flow.Broadcast(flow.Via(take, flow.ToChan(first)), flow.ToChan(other)))
		if err != nil || len(first) != 2 || len(other) == 0 {
			t.Errorf("%d and %d elements, %v", len(first), len(other), err)
		}
	})
}

func TestRetryBacksOffAndGivesUp(t *testing.T) {
	for _, c := range []struct {
		backoff flow.Backoff
		calls   int
		waited  time.Duration
		err     error
	}{
		{flow.Backoff{Min: time.Second, Max: 3 * time.Second}, 5, 9 * time.Second, nil},
		{flow.Backoff{Attempts: 3}, 3, 300 * time.Millisecond, errBroken},
		{flow.Backoff{Retryable: func(error) bool { return false }}, 1, 0, errBroken},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, calls := time.Now(), 0
			_, err := flow.Retry(c.backoff, func(context.Context, int) (int, error) {
				if calls++; calls < 5 {
					return 0, errBroken
				}
				return 0, nil
			})(t.Context(), 0)
			if waited := time.Since(began); !errors.Is(err, c.err) || calls != c.calls || waited > c.waited || waited < c.waited*4/5 {
				t.Errorf("%+v: %v after %d calls and %s", c, err, calls, waited)
			}
		})
	}
}

func TestWrongArgumentsAreNamed(t *testing.T) {
	one := flow.Of(1)
	for name, s := range map[string]flow.Source[int]{
		"size of Buffer":     one.Buffer(0, flow.Fail),
		"strategy of Buffer": one.Buffer(1, 99),
		"Throttle":           one.Throttle(1, 0),
		"MapAsync":           flow.MapAsync(one, 0, same),
		"Backoff":            flow.MapAsync(one, 1, flow.Retry(flow.Backoff{Min: -1}, same)),
		"Batch":              flow.FlatMap(flow.Batch(one, 0, 0), slices.Clone[[]int]),
	} {
		if _, err := s.Collect(t.Context()); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// ledger follows the numbers of the sources through a random graph. An element is the list of the numbers that it was made of.
type ledger struct {
	random *rand.Rand // only for building the graph
	lossy  bool       // whether the graph has a buffer that drops
	cut    bool       // whether it has an operator that leaves elements behind
	read   int

	mu    sync.Mutex
	open  map[int]int // how many copies of each number are neither handled nor filtered out
	acked map[int]int
	fault string
}

type traced = flow.Source[[]int]

func (l *ledger) add(numbers []int, copies int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range numbers {
		l.open[n] += copies
		if l.acked[n] > 0 {
			l.fault = fmt.Sprintf("%d is still on its way after its ack", n)
		}
	}
}

func (l *ledger) ack(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acked[n]++; l.acked[n] > 1 || l.open[n] != 0 && !l.lossy {
		l.fault = fmt.Sprintf("ack %d of %d, with %d open copies", l.acked[n], n, l.open[n])
	}
}

func (l *ledger) source() traced {
	c := &counter{next: l.read, end: l.read + l.random.IntN(30), ack: l.ack}
	l.read = c.end
	return flow.Map(c.source(), func(n int) []int { l.add([]int{n}, 1); return []int{n} })
}

func (l *ledger) flow() flow.Flow[[]int, []int] {
	n := 1 + l.random.IntN(4)
	concat := func(a, b []int) []int { return slices.Concat(a, b) }
	copies := func(e []int) int { return (len(e) + slices.Max(append([]int{0}, e...))) % (n + 1) }
	switch l.random.IntN(11) {
	case 0:
		return func(s traced) traced {
			return s.Filter(func(e []int) bool { l.add(e, min(copies(e), 1)-1); return copies(e) > 0 })
		}
	case 1:
		return func(s traced) traced {
			return flow.FlatMap(s, func(e []int) [][]int { l.add(e, copies(e)-1); return slices.Repeat([][]int{e}, copies(e)) })
		}
	case 2:
		overflow := flow.Overflow(l.random.IntN(4))
		l.lossy = l.lossy || overflow != flow.Backpressure
		return func(s traced) traced { return s.Buffer(n, overflow) }
	case 3:
		return func(s traced) traced {
			return flow.MapAsync(s, n, func(_ context.Context, e []int) ([]int, error) {
				time.Sleep(time.Duration(copies(e)) * time.Second)
				return e, nil
			})
		}
	case 4, 5:
		return func(s traced) traced {
			return flow.Map(flow.Batch(s, n, time.Duration(n%2)*time.Second), func(b [][]int) []int { return slices.Concat(b...) })
		}
	case 6:
		other := l.source()
		return func(s traced) traced { return flow.Merge(s, other) }
	case 7:
		other := l.source()
		l.cut = true
		return func(s traced) traced { return flow.Zip(s, other, concat) }
	case 8:
		return func(s traced) traced { return flow.Fold(s, nil, concat) }
	case 9:
		l.cut = true
		return func(s traced) traced { return s.Take(5 * n) }
	}
	return func(s traced) traced { return s.Throttle(n, time.Second) }
}

func (l *ledger) sink(depth int) flow.Sink[[]int] {
	if depth == 0 {
		delay, poison := time.Duration(l.random.IntN(3))*time.Second, l.random.IntN(200)
		return flow.ForEach(func(_ context.Context, e []int) error {
			time.Sleep(delay)
			if slices.Contains(e, poison) {
				return errBroken
			}
			l.add(e, -1)
			return nil
		})
	}
	switch l.random.IntN(6) {
	case 0:
		double := func(s traced) traced { return flow.Map(s, func(e []int) []int { l.add(e, 1); return e }) }
		return flow.Via(double, flow.Broadcast(l.sink(depth-1), l.sink(depth-1)))
	case 1:
		return flow.Balance(l.sink(depth-1), l.sink(depth-1))
	}
	return flow.Via(l.flow(), l.sink(depth-1))
}

func TestOnlyFinishedElementsAreAcknowledged(t *testing.T) {
	for seed := range uint64(1500) {
		synctest.Test(t, func(t *testing.T) {
			l := &ledger{random: rand.New(rand.NewPCG(seed, 0)), open: map[int]int{}, acked: map[int]int{}}
			source, sink := l.source(), l.sink(1+l.random.IntN(5))
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(l.random.IntN(300))*time.Second)
			defer cancel()
			err := source.To(ctx, sink)
			if err != nil && err != errBroken && err != context.DeadlineExceeded || l.fault != "" {
				t.Fatalf("seed=%d: %s, error %v", seed, l.fault, err)
			}
			if err == nil && !l.cut && len(l.acked) != l.read {
				t.Fatalf("seed=%d: %d of %d elements were acknowledged", seed, len(l.acked), l.read)
			}
			for n, copies := range l.open {
				if copies == 0 && l.acked[n] == 0 {
					t.Fatalf("seed=%d: %d is finished and was not acknowledged", seed, n)
				}
			}
		})
	}
}

func TestRetryReportsACancellation(t *testing.T) {
	failing := flow.Retry(flow.Backoff{Min: time.Hour}, func(context.Context, int) (int, error) { return 0, errBroken })

	if _, err := failing(interrupt.Ended(), 0); !interrupt.Is(err) || !errors.Is(err, errBroken) {
		t.Errorf("got %v", err)
	}
}
