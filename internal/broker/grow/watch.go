package grow

import (
	"net"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// unsteadyTime is how long producers get to find a new leader, and to send it their waiting batches.
	unsteadyTime = 10 * time.Second
	// firstWriteDelay is how long the first records of a connection in a new partition stay hidden. If the client also has
	// batches for an old partition, a survey finds those meanwhile, and holds the new partition again.
	firstWriteDelay = 3 * time.Second
	// maxRemembered limits each map of a watch that clients can fill. What does not fit counts as uninformed.
	maxRemembered = 100_000
)

// Connection is a client's connection to this broker.
type Connection struct {
	ID        uint64
	Principal auth.Principal
	Remote    net.Addr
	ClientID  string
	Software  rpc.ClientSoftware
	Since     time.Time
	Did       *rpc.Activity
}

// watch is what this broker has seen of clients since a topic began to grow.
type watch struct {
	topic    string
	from, to int32
	began    time.Time

	mu        sync.Mutex // guards what follows
	disturbed time.Time  // when an old partition last changed its leader; zero for never
	writers   map[uint64]*writer
	informed  map[uint64]time.Time // by connection
	sighted   map[Client]time.Time
	switched  map[int64]*switchTimes
}

type switchTimes struct{ first, last time.Time }

// writer is a connection that has written to the topic.
type writer struct {
	client     Client
	address    string
	old        bool
	producerID int64
	seen       time.Time // when it was last known to be open
	closed     time.Time
	ahead      time.Duration        // how far its clock is ahead at least
	batches    map[int32]batchTimes // the last one of each old partition
	reached    map[int32]struct{}   // the new partitions that it has written to
}

type batchTimes struct{ begun, arrived time.Time }

func newWatch(t *metadata.Topic, now time.Time) *watch {
	return &watch{
		topic:    t.Name,
		from:     t.Growth.From,
		to:       t.Growth.To,
		began:    now,
		writers:  map[uint64]*writer{},
		informed: map[uint64]time.Time{},
		sighted:  map[Client]time.Time{},
		switched: map[int64]*switchTimes{},
	}
}

func clientOf(principal auth.Principal, remote net.Addr, id string) Client {
	host, _, _ := net.SplitHostPort(addressOf(remote)) // without a port, all clients of the listener share the empty host
	if net.ParseIP(host).IsLoopback() {                // one client may use both IPv4 and IPv6 there
		host = "localhost"
	}

	return Client{Principal: principal.String(), Host: host, ID: strings.Clone(id)}
}

// isBroker reports whether a connection is another broker's. It writes dead letters by partition, and never asks for metadata.
func isBroker(software rpc.ClientSoftware) bool { return software.Name == wire.NodeSoftware }

func addressOf(remote net.Addr) string {
	if remote == nil {
		return ""
	}
	return remote.String()
}

// disturb notes that producers have lost the leader of an old partition.
func (w *watch) disturb(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.disturbed = now
}

// described notes that a call gets metadata with the new partitions.
func (w *watch) described(c *rpc.Call) {
	client := clientOf(c.Conn.Principal, c.Conn.Remote, c.Header.ClientID)

	w.mu.Lock()
	defer w.mu.Unlock()

	rememberFirst(w.informed, c.Conn.ID, c.Arrived)
	rememberFirst(w.sighted, client, c.Arrived)
}

func rememberFirst[K comparable](times map[K]time.Time, key K, now time.Time) {
	if _, known := times[key]; !known && len(times) < maxRemembered {
		times[key] = now
	}
}

// writing notes records that a call is about to append to a partition.
func (w *watch) writing(c *rpc.Call, p *replica.Partition, records []byte) {
	producerID, waited := int64(-1), time.Duration(0)
	if record.Magic(records) == 2 && len(records) >= record.HeaderSize {
		batch := record.Batch(records)
		producerID = batch.ProducerID()
		if first := batch.BaseTimestamp(); first >= 0 {
			waited = min(max(c.Wall().Sub(time.UnixMilli(first)), -maxSkew), maxSkew)
		}
	}

	if w.note(c, p.Index(), producerID, waited) {
		p.DelayRecords(firstWriteDelay)
	}
}

// maxSkew keeps the sums of a timestamp's age from overflowing.
const maxSkew = 365 * 24 * time.Hour

// note reports whether the batch is the connection's first one in a new partition.
func (w *watch) note(c *rpc.Call, partition int32, producerID int64, waited time.Duration) (isFirst bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	by := w.writers[c.Conn.ID]
	if by == nil {
		// Every write since the watch began has made a writer, so one that the connection remembers was before that.
		by = w.addWriter(c.Conn.ID, clientOf(c.Conn.Principal, c.Conn.Remote, c.Header.ClientID), c.Conn.Remote)
		by.old = c.Conn.Did.MayHaveProduced(w.topic)
	}
	by.seen = time.Now()
	by.producerID = producerID
	by.ahead = max(by.ahead, -waited)

	if partition < w.from {
		by.batches[partition] = batchTimes{begun: c.Arrived.Add(-waited - by.ahead), arrived: c.Arrived}
		return false
	}

	rememberFirst(w.informed, c.Conn.ID, c.Arrived)
	if times := w.switched[producerID]; times != nil {
		times.last = c.Arrived
	} else if producerID >= 0 && len(w.switched) < maxRemembered {
		w.switched[producerID] = &switchTimes{first: c.Arrived, last: c.Arrived}
	}

	_, reached := by.reached[partition]
	by.reached[partition] = struct{}{}
	return !reached
}

// addWriter needs mu.
func (w *watch) addWriter(id uint64, client Client, remote net.Addr) *writer {
	by := &writer{
		client:     client,
		address:    addressOf(remote),
		producerID: -1,
		batches:    map[int32]batchTimes{},
		reached:    map[int32]struct{}{},
	}
	w.writers[id] = by
	return by
}

// update finds the connections that wrote before the watch began, and those that have closed.
func (w *watch) update(connections func(visit func(Connection))) {
	began := time.Now()
	open := map[uint64]bool{}
	connections(func(c Connection) {
		open[c.ID] = true
		if c.Did.MayHaveProduced(w.topic) && !isBroker(c.Software) {
			w.noteOpen(c)
		}
	})

	w.mu.Lock()
	defer w.mu.Unlock()

	for id, by := range w.writers {
		switch {
		case open[id], !by.seen.Before(began): // it may have connected during the visit
		case by.closed.IsZero():
			by.closed = began
		case began.Sub(by.closed) >= stallTime:
			delete(w.writers, id)
		}
	}
	for id, at := range w.informed {
		if !open[id] && w.writers[id] == nil && at.Before(began) {
			delete(w.informed, id)
		}
	}
}

func (w *watch) noteOpen(c Connection) {
	w.mu.Lock()
	defer w.mu.Unlock()

	isOlder := !c.Since.After(w.began)
	switch by := w.writers[c.ID]; {
	case by != nil:
		by.old = by.old && isOlder // MayHaveProduced is true of every connection with many topics
	case isOlder:
		w.addWriter(c.ID, clientOf(c.Principal, c.Remote, c.ClientID), c.Remote).old = true
	}
}

// report fills in what the watch knows.
func (w *watch) report(r *Report, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	ago := func(t time.Time) time.Duration {
		if t.IsZero() {
			return never
		}
		return max(now.Sub(t), 0)
	}

	r.Watched = ago(w.began)
	r.Unsteady = !w.disturbed.IsZero() && ago(w.disturbed) < unsteadyTime

	for client, at := range w.sighted {
		r.Sightings = append(r.Sightings, Sighting{Client: client, Ago: ago(at)})
	}
	r.Switched = make(map[int64]Switch, len(w.switched))
	for id, times := range w.switched {
		r.Switched[id] = Switch{First: ago(times.first), Last: ago(times.last)}
	}

	for id, by := range w.writers {
		told := Writer{
			Client:     by.client,
			Address:    by.address,
			ProducerID: by.producerID,
			Old:        by.old,
			Idle:       len(by.batches) == 0,
			Informed:   ago(w.informed[id]),
			Closed:     ago(by.closed),
		}

		// What other brokers know can only make it informed earlier, so a batch from after this time never matters.
		for _, b := range by.batches {
			if ago(b.arrived) < stallTime && ago(b.begun) > told.Informed {
				told.Batches = append(told.Batches, Batch{Begun: ago(b.begun), Arrived: ago(b.arrived)})
			}
		}

		if len(told.Batches) > 0 || told.Informed < settleTime {
			r.Writers = append(r.Writers, told)
		}
	}
}
