//go:build unix

package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/interop/broker/platform/business"
)

// errWrong marks an answer that no wait can mend. Any other difference may mean that the platform is behind.
var errWrong = errors.New("wrong")

// purchase is an order that a customer has tried to place.
type purchase struct {
	business.Order
	topic string // where it enters the platform
	sent  time.Time
	// confirmed is when the platform must have had it at the latest. Zero means that it may or may not have it.
	confirmed time.Time
	// copies is how often its topic may have it. Each restore may lead to another snapshot of the database.
	copies int
	// cutOff says that a failover may have lost it after its job was done.
	cutOff bool
}

// model knows all orders. Money and jobs are conserved, so every answer follows from them. It is safe for concurrent use.
type model struct {
	mu        sync.Mutex     // guards what follows
	purchases []purchase     // by id
	schemas   map[int]string // all that the registry has ever shown, by id
}

func newModel() *model { return &model{schemas: map[int]string{}} }

// begin gives an order its id, before it is sent to a topic.
func (m *model) begin(o business.Order, topic string) business.Order {
	m.mu.Lock()
	defer m.mu.Unlock()

	o.ID = int64(len(m.purchases))
	m.purchases = append(m.purchases, purchase{Order: o, topic: topic, sent: time.Now(), copies: 1})
	return o
}

// confirm notes that an order was acknowledged, or read.
func (m *model) confirm(id int64) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if p := &m.purchases[id]; p.confirmed.IsZero() {
		p.confirmed = time.Now()
	}
}

// all returns a copy of the purchases, by id.
func (m *model) all() []purchase {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.purchases)
}

// confirmed returns the orders that a topic must have.
func (m *model) confirmed(topic string) (orders []business.Order) {
	for _, p := range m.all() {
		if p.topic == topic && !p.confirmed.IsZero() {
			orders = append(orders, p.Order)
		}
	}

	return orders
}

// rewind makes it the model of a cluster that was restored from a point after some time. The database has kept its orders.
func (m *model) rewind(to time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for i := range m.purchases {
		switch p := &m.purchases[i]; {
		case p.topic == business.DatabaseOrders:
			p.copies++
		case p.confirmed.After(to):
			p.confirmed = time.Time{}
		}
	}
}

// failOver makes it the model of a standby that has everything up to some time. A standby keeps all records of a topic without
// transactions, and those topics end at different moments. So it may have the receipt of a later order, but not the order.
func (m *model) failOver(safe time.Time) {
	m.rewind(safe)

	m.mu.Lock()
	defer m.mu.Unlock()

	for i := range m.purchases {
		m.purchases[i].cutOff = m.purchases[i].confirmed.IsZero()
	}
}

// forkAt returns the model of a copy from a point after some time. The copy gets nothing more from the database, so it must have
// only the rows that were captured by then.
func (m *model) forkAt(at, captured time.Time) *model {
	fork := newModel()
	fork.purchases = m.all()
	for i := range fork.purchases {
		p := &fork.purchases[i]
		if p.confirmed.After(at) || p.topic == business.DatabaseOrders && p.confirmed.After(captured) {
			p.confirmed = time.Time{}
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	maps.Copy(fork.schemas, m.schemas)

	return fork
}

// admit checks the orders that a topic has against those that were sent to it. Uncertain ones among them are confirmed.
func (m *model) admit(topic string, found []business.Order) error {
	purchases := m.all()
	copies := map[int64]int{}
	for _, o := range found {
		if o.ID < 0 || o.ID >= int64(len(purchases)) || purchases[o.ID].Order != o || purchases[o.ID].topic != topic {
			return fmt.Errorf("%w: %s has %+v, which nobody has sent there", errWrong, topic, o)
		}

		copies[o.ID]++
		if n := copies[o.ID]; n > purchases[o.ID].copies {
			return fmt.Errorf("%w: %s has order %d %d times", errWrong, topic, o.ID, n)
		}
		m.confirm(o.ID)
	}

	var missing []int64
	for _, p := range purchases {
		if p.topic == topic && !p.confirmed.IsZero() && copies[p.ID] == 0 {
			missing = append(missing, p.ID)
		}
	}

	return lacks(topic, missing)
}

// admitSchemas checks that the registry has all earlier schemas under their ids, and notes the new ones.
func (m *model) admitSchemas(found map[int]string) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	var missing []int64
	for id, schema := range m.schemas {
		switch now, exists := found[id]; {
		case !exists:
			missing = append(missing, int64(id))
		case now != schema:
			return fmt.Errorf("%w: schema %d was %s, and now is %s", errWrong, id, schema, now)
		}
	}
	if len(missing) > 0 {
		return lacks("the registry", missing)
	}

	m.schemas = found
	return nil
}

// lacks returns an error if ids are missing from a place.
func lacks(place string, missing []int64) error {
	if len(missing) == 0 {
		return nil
	}

	slices.Sort(missing)
	return fmt.Errorf("%s lacks %d, such as %v", place, len(missing), missing[:min(len(missing), 5)])
}
