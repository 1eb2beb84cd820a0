//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// action is something that the operator does.
type action = func(context.Context) error

// move is the operator who follows the page.
type move struct {
	*site
	page      *page
	shop      *shop
	old, next *cluster

	oldRegistry, newRegistry *launcher.Process
	kills                    atomic.Int32
}

func (m *move) steps() []step {
	m.old = &cluster{name: "old", brokers: m.address(0), controller: m.address(1), registry: m.address(2)}
	m.next = &cluster{name: "new", brokers: m.address(3), controller: m.address(4), registry: m.address(5)}
	m.shop = newShop(m.site)

	old, next, h := m.old, m.next, m.shop
	each := func(name string, actions ...action) step {
		return step{name, func(ctx context.Context) error { return inOrder(ctx, actions...) }}
	}

	return []step{
		each("kafka", m.prepare, m.runs("profile create"), m.startsOldRegistry,
			h.starts(old, h.orders, h.payments, h.prices, h.shipments, h.totals, h.billing, h.shipping, h.archive)),
		each("configuration", m.runs("config migrate")),
		each("passwords", m.runs("config users"), m.startsNode),
		each("mirror", m.runs("user add mirror"), m.saves("mirror.properties"), m.startsService, m.saves("old.properties"),
			m.awaitTotals, m.awaitCompaction, m.runs("mirror create"), m.runs("cluster compare")),
		each("read-only-registry", m.runs("user add registry"), m.saves("registry.properties"), m.startsNewRegistry),
		each("consumers", h.stops(h.billing, h.shipping, h.archive), m.awaitsGroups("billing", "shipping"),
			m.runs("--same-offsets"),
			h.starts(next, h.billing, h.shipping, h.archive)),
		each("producers", h.stops(h.orders, h.shipments), m.runs("promote old orders shipments"), m.runs("reverse"),
			h.starts(next, h.orders, h.shipments)),
		each("kafka-streams", h.stops(h.totals, h.payments), m.awaitsGroups("totals"), m.runs("promote old payments totals"),
			h.starts(next, h.payments, h.totals)),
		each("registry", m.stopsOldRegistry, m.runs("promote old _schemas"), m.changesSchema(next)),
		each("finish", h.stops(h.prices), m.runs("promote old --profile"), h.starts(next, h.prices), m.awaitTotals),

		each("consumers-back", h.stops(h.billing, h.archive), m.awaitsGroups("billing"), m.runs("--same-offsets"),
			h.starts(old, h.billing, h.archive)),
		each("producer-back", h.stops(h.orders), m.runs("promote old orders"), h.starts(old, h.orders)),
		each("rest-back", h.stops(h.totals, h.payments, h.prices, h.shipments, h.shipping), m.stopsNewRegistry,
			m.awaitsGroups("totals", "shipping"), m.runs("promote old --profile"), m.comparesTheRest),
		each("restart", m.deletesLocalState, m.startsOldRegistry, h.starts(old, h.payments, h.prices, h.totals, h.shipments),
			h.starts(old, h.shipping), m.changesSchema(old), m.awaitTotals),
		each("delete", m.isHealthy, m.runs("mirror delete"), m.hasRunEverything),

		each("nothing-lost-or-repeated", h.stops(h.orders, h.payments, h.prices, h.shipments), m.awaitReaders,
			h.stops(h.totals, h.billing, h.shipping, h.archive), m.checkAll),
	}
}

// prepare makes what the page assumes: the old cluster, certificates and passwords.
func (m *move) prepare(ctx context.Context) (err error) {
	m.page, err = readPage(strings.NewReplacer(
		"kafka1:9092,kafka2:9092,kafka3:9092", m.old.brokers,
		"klamm1:9092,klamm2:9092,klamm3:9092", m.next.brokers,
		"klamm1:8081", m.next.registry,
		"/etc/klamm", m.path("etc/klamm"),
		"/var/lib/kafka", m.path("var/lib/kafka"),
	))
	if err != nil {
		return err
	}

	if m.old.roots, err = m.writeSecrets(); err != nil {
		return err
	}
	m.next.roots = m.old.roots

	if err := m.startSecureKafka(ctx, m.old); err != nil {
		return err
	}
	return errors.Join(m.copyKafkaProperties(m.old, m.next), m.writeClientFiles(m.old), m.writeClientFiles(m.next))
}

// runs runs the page's next block.
func (m *move) runs(words string) action {
	return func(ctx context.Context) error {
		block, err := m.page.next(words)
		if err != nil {
			return err
		}
		return m.do(ctx, block)
	}
}

// saves saves the page's next block under the name in its first line.
func (m *move) saves(words string) action {
	return func(context.Context) error {
		block, err := m.page.next(words)
		if err != nil {
			return err
		}

		first, _, _ := strings.Cut(block, "\n")
		return m.write(strings.TrimPrefix(first, "# "), block+"\n")
	}
}

// serves runs the page's next block, which has a command that keeps running, and at most one before it.
func (m *move) serves(ctx context.Context, name, words string) (*launcher.Process, error) {
	block, err := m.page.next(words)
	if err != nil {
		return nil, err
	}

	if before, last, found := strings.Cut(block, "\n"); found {
		if err := m.do(ctx, before); err != nil {
			return nil, err
		}
		block = last
	}
	return m.serve(name, block)
}

func (m *move) startsNode(ctx context.Context) error {
	if _, err := m.serves(ctx, "klamm", "klamm server"); err != nil {
		return err
	}
	return eventually(ctx, func() error { return m.do(ctx, "klamm cluster health --profile new") })
}

// startsService starts the mirror service, and kills it again and again until the site closes.
func (m *move) startsService(ctx context.Context) error {
	service, err := m.serves(ctx, "mirror", "mirror serve")
	if err != nil {
		return err
	}

	closing, closed := make(chan struct{}), make(chan struct{})
	m.cleanups = append(m.cleanups, func() { close(closing); <-closed })

	go func() {
		defer close(closed)
		random := rand.New(rand.NewPCG(m.seed, 0))
		for {
			select {
			case <-closing:
				return
			case <-time.After(time.Duration(random.Int64N(int64(m.uptime)))):
			}

			service.Kill()
			m.note("kill %d of the mirror service; starting it: %v", m.kills.Add(1), service.Start())
		}
	}()
	return nil
}

func (m *move) startsOldRegistry(ctx context.Context) (err error) {
	m.oldRegistry, err = m.startOldRegistry(ctx, m.old)
	return err
}

// startsNewRegistry also checks that it refuses a new schema, whose id the old registry would give to another.
func (m *move) startsNewRegistry(ctx context.Context) (err error) {
	if m.newRegistry, err = m.serves(ctx, "registry", "registry serve"); err != nil {
		return err
	}
	if err := errors.Join(m.awaitRegistry(ctx, m.next), m.write("early.avsc", `"string"`)); err != nil {
		return err
	}

	out, err := m.sh(ctx, "klamm schema create early-value early.avsc"+m.next.registryFlags())
	if err == nil || !strings.Contains(out, "mirror") {
		return fmt.Errorf("the registry does not refuse a schema while its topic is mirrored: %s", out)
	}
	return nil
}

func (m *move) stopsOldRegistry(context.Context) error {
	m.oldRegistry.Stop()
	return nil
}

func (m *move) stopsNewRegistry(context.Context) error {
	m.newRegistry.Stop()
	return nil
}

// changesSchema restarts the Avro producer with a schema that it has to register.
func (m *move) changesSchema(c *cluster) action {
	return func(ctx context.Context) error {
		m.shop.fields++
		return inOrder(ctx, m.shop.stops(m.shop.shipments), m.shop.starts(c, m.shop.shipments))
	}
}

// comparesTheRest compares the topics that have just gone back, before their producers start.
func (m *move) comparesTheRest(ctx context.Context) error {
	const topics = "payments prices shipments totals totals-sums-changelog _schemas"
	return m.do(ctx, "klamm cluster compare "+topics+" --profile new --to-profile old")
}

func (m *move) deletesLocalState(context.Context) error { return os.RemoveAll(m.path("state")) }

// awaitsGroups repeats the page's next block until it says that some groups can move.
func (m *move) awaitsGroups(groups ...string) action {
	return func(ctx context.Context) error {
		block, err := m.page.next("mirror describe")
		if err != nil {
			return err
		}

		return eventually(ctx, func() error {
			out, err := m.sh(ctx, block)
			for _, group := range groups {
				if err == nil && !regexp.MustCompile(`(?m)^`+group+` +ready( \(reversed\))? +yes `).MatchString(out) {
					err = fmt.Errorf("group %s cannot move: %s", group, out)
				}
			}
			return err
		})
	}
}

// awaitTotals waits until billing has read a result for each payment so far, so Kafka Streams works where it is now.
func (m *move) awaitTotals(ctx context.Context) error {
	payments := m.shop.payments.journal.read().count()
	return eventually(ctx, func() error {
		if totals := m.shop.billing.journal.read().of("totals").count(); totals < payments {
			return fmt.Errorf("there are only %d totals for %d payments", totals, payments)
		}
		return nil
	})
}

// awaitCompaction makes sure that the mirror meets gaps.
func (m *move) awaitCompaction(ctx context.Context) error {
	return eventually(ctx, func() error { return m.shop.checkCompacted(ctx, m.old) })
}

func (m *move) isHealthy(ctx context.Context) error {
	return eventually(ctx, func() error { return m.do(ctx, "klamm mirror describe old --profile new") })
}

func (m *move) hasRunEverything(context.Context) error {
	if m.kills.Load() == 0 {
		return errors.New("the mirror service was never killed")
	}
	return m.page.finished()
}

func (m *move) awaitReaders(ctx context.Context) error { return eventually(ctx, m.shop.checkReaders) }

func (m *move) checkAll(ctx context.Context) error {
	billed := m.shop.billing.journal.read()
	m.note("billing has read %d records, and the service was killed %d times", billed.count(), m.kills.Load())
	return errors.Join(m.shop.checkReaders(), m.shop.checkTopics(ctx, m.old))
}
