// Package outage tests the contract of every connection to another system, behind a relay that stalls, breaks, throttles
// and switches servers. A client must:
//
//   - give up on a silent connection, also in the middle of an answer, and use a new one
//   - report an outage while it makes no progress, instead of waiting or claiming success
//   - reach the new server after a failover, although the old one still answers
//   - send nothing for as long as Retry-After says
//   - tell a wrong password from an outage
//   - leave a copy that equals its source
package outage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// maxAnswers is how many answers of one step get a fault in turn.
const maxAnswers = 40

// ShortTimeout is [Login.Timeout] in the cases that wait for it in real time.
const ShortTimeout = 500 * time.Millisecond

// Subject is a kind of client.
type Subject struct {
	// Start starts the servers for one case.
	Start func(t *testing.T, network *Network) Site
	// IsOutage reports whether an error of [Client.Step] tells the caller to try again.
	IsOutage func(error) bool

	// Virtual runs each case in a bubble, with a network in memory, so the client must connect with [Network.Dial] and can
	// keep its default timeouts. Otherwise the network is loopback, and the client needs short ones.
	Virtual bool
	// Limit is the longest that one step may take. 0 means an hour of virtual time, or a minute of real time.
	Limit time.Duration
	// Concurrent runs the cases side by side, so that their timeouts pass together.
	Concurrent bool
	// HTTP adds the cases for Retry-After. The client must speak plain HTTP/1.1, one request at a time.
	HTTP bool
	// Anonymous leaves out the wrong password, for a client that has no login.
	Anonymous bool
}

// Site is the other system.
type Site struct {
	// Server is its host and port.
	Server string
	// Open returns a client that has not connected yet. It closes the client with t.Cleanup.
	Open func(t *testing.T, login Login) Client
	// Failover promotes another server that has the same data, and returns its host and port. The old one keeps its
	// connections, and behaves as a demoted server does. It is nil for a system without such servers, where a failover is a
	// broken or silent connection.
	Failover func() string
}

// Login tells a client how to connect.
type Login struct {
	// Address is the relay's host and port.
	Address string
	// WrongPassword asks for credentials that the server refuses.
	WrongPassword bool
	// Timeout is the limit for silence to give a client that runs in real time. It is short only in the cases with silence.
	Timeout time.Duration
}

// Password returns the password to use, given the right one.
func (l Login) Password(right string) string {
	if l.WrongPassword {
		return "wrong"
	}
	return right
}

// Client is what the contract drives.
type Client struct {
	// Step copies item n through the relay, and returns nil once it has arrived. Items count from 0. After an error, the next
	// call has the same item. ctx has no deadline, and ends with the test or after [Subject.Limit].
	Step func(ctx context.Context, n int) error
	// Verify returns an error unless the copy has exactly the first count items. It may be nil if Step checks its own result.
	Verify func(count int) error
}

// Run tests a subject, with a subtest for each case.
func Run(t *testing.T, s Subject) {
	// With t.Parallel, only as many cases would wait at a time as there are processors.
	var running sync.WaitGroup
	defer running.Wait()

	run := func(name string, login Login, test func(*trial)) {
		login.Timeout = cmp.Or(login.Timeout, time.Hour)
		subtest := func(t *testing.T) {
			if s.Virtual {
				synctest.Test(t, func(t *testing.T) { test(newTrial(t, s, InMemory(), login)) })
			} else {
				test(newTrial(t, s, new(Network), login))
			}
		}

		if s.Concurrent {
			running.Go(func() { t.Run(name, subtest) })
		} else {
			t.Run(name, subtest)
		}
	}

	impatient := Login{Timeout: ShortTimeout}
	run("reset", Login{}, func(c *trial) { c.survives(Fault{Reset: true}) })
	run("reset midway", Login{}, func(c *trial) { c.survives(Fault{Reset: true, Midway: true}) })
	run("reset while connecting", Login{}, (*trial).reconnects)
	run("silence", impatient, func(c *trial) { c.survives(Fault{}) })
	run("silence midway", impatient, func(c *trial) { c.survives(Fault{Midway: true}) })
	run("lasting resets", Login{}, func(c *trial) { c.reports(Fault{Reset: true, Lasting: true}) })
	run("lasting silence", impatient, func(c *trial) { c.reports(Fault{Lasting: true}) })
	run("failover", Login{}, (*trial).followsFailover)

	if s.HTTP {
		for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
			run(fmt.Sprint("status ", status), Login{}, func(c *trial) { c.pauses(status) })
		}
	}
	if !s.Anonymous {
		run("wrong password", Login{WrongPassword: true}, (*trial).isRefused)
	}
}

// trial is one case.
type trial struct {
	t       *testing.T
	subject Subject
	site    Site
	relay   *Relay
	client  Client
	ctx     context.Context
	cancel  context.CancelFunc
	copied  int
}

func newTrial(t *testing.T, s Subject, network *Network, login Login) *trial {
	limit := time.Minute
	if s.Virtual {
		limit = time.Hour
	}
	s.Limit = cmp.Or(s.Limit, limit)

	c := &trial{t: t, subject: s, site: s.Start(t, network)}
	c.ctx, c.cancel = context.WithCancel(t.Context())
	c.relay = NewRelay(t, network, c.site.Server)

	login.Address = c.relay.Addr()
	c.client = c.site.Open(t, login)
	return c
}

// survives applies a fault to the first answer of a new client, and then to each answer of a step in turn. In real time,
// where each silence costs a timeout, it is silent only at the first answer of a step.
func (c *trial) survives(fault Fault) {
	c.relay.Inject(fault)
	c.copyNext()

	for ; fault.Skip < maxAnswers; fault.Skip++ {
		c.relay.Inject(fault)
		c.copyNext()

		struck := c.relay.Heal()
		if !struck && fault.Skip == 0 {
			c.t.Fatal("the step did not pass through the relay")
		}
		if !struck || !fault.Reset && !c.subject.Virtual {
			break
		}
	}

	c.finish()
}

// reconnects breaks the open connections, and then each answer of the next step in turn, including the handshake's.
func (c *trial) reconnects() {
	c.copyNext()

	for skip, struck := 0, true; struck && skip < maxAnswers; skip++ {
		c.relay.Break()
		c.relay.Inject(Fault{Reset: true, Skip: skip})
		c.copyNext()
		struck = c.relay.Heal()
	}

	c.finish()
}

// reports checks that a lasting fault is an outage, both on an open connection and on a new one.
func (c *trial) reports(fault Fault) {
	c.copyNext()

	c.relay.Inject(fault)
	for range 2 {
		if err := c.step(); err == nil || !c.subject.IsOutage(err) {
			c.t.Fatalf("without any answer, a step returned %v; want an outage", err)
		}
	}

	c.relay.Heal()
	c.finish()
}

func (c *trial) followsFailover() {
	if c.site.Failover == nil {
		return
	}

	c.copyNext()
	c.relay.Switch(c.site.Failover())
	c.copyNext()
	c.finish()
}

func (c *trial) pauses(status int) {
	seconds := 1
	if c.subject.Virtual {
		seconds = 45 // longer than a first back-off
	}

	c.copyNext()
	c.relay.Throttle(status, seconds)
	c.copyNext()

	if !c.relay.Heal() {
		c.t.Fatal("the step did not pass through the relay")
	}
	if c.relay.Early() {
		c.t.Errorf("the client did not wait for the %d s of Retry-After", seconds)
	}
	c.finish()
}

func (c *trial) isRefused() {
	if err := c.step(); err == nil || c.subject.IsOutage(err) {
		c.t.Fatalf("with a wrong password, a step returned %v; want an error that is no outage", err)
	}
}

// finish checks that the client still works, and compares the copy with its source.
func (c *trial) finish() {
	c.copyNext()
	if c.client.Verify == nil {
		return
	}

	if err := c.client.Verify(c.copied); err != nil {
		c.t.Errorf("the copy differs from its source: %v", err)
	}
}

// copyNext repeats a step with a back-off, as the client's caller would.
func (c *trial) copyNext() {
	c.t.Helper()
	start := time.Now()

	for pause := time.Millisecond; ; pause *= 2 {
		err := c.step()
		switch {
		case err == nil:
			c.copied++
			return
		case !c.subject.IsOutage(err):
			c.t.Fatalf("item %d: the client takes an outage for a failure: %v", c.copied, err)
		case time.Since(start) > c.subject.Limit:
			c.t.Fatalf("item %d: the client does not recover: %v", c.copied, err)
		}

		<-time.After(pause)
	}
}

func (c *trial) step() error {
	c.t.Helper()
	watchdog := time.AfterFunc(c.subject.Limit, c.cancel)
	err := c.client.Step(c.ctx, c.copied)
	if !watchdog.Stop() {
		c.t.Fatalf("item %d: the client was still waiting after %v (%v)", c.copied, c.subject.Limit, err)
	}
	return err
}
