package txn

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Records of __transaction_state begin with a version of two bytes, in the key and in the value. The key's is 0.
const (
	versionLength = 2
	valueVersion  = 1 // the newest one
)

func key(id string) []byte {
	k := wire.TransactionLogKey{TransactionalId: id}
	return k.Append(make([]byte, versionLength, versionLength+2+len(id)), 0)
}

func (e *entry) value() []byte {
	v := wire.NewTransactionLogValue()
	v.ProducerId, v.ProducerEpoch, v.PreviousProducerId, v.NextProducerId = e.producer, e.epoch, e.previous, e.next
	v.TransactionTimeoutMs, v.TransactionStatus, v.ClientTransactionVersion = e.timeout, int8(e.state), e.version
	v.TransactionStartTimestampMs, v.TransactionLastUpdateTimestampMs = e.started, e.updated
	if e.state == Empty { // as Kafka writes it
		v.TransactionPartitions = nil
	}
	for _, p := range e.partitions {
		if n := len(v.TransactionPartitions); n == 0 || v.TransactionPartitions[n-1].Topic != p.Topic {
			v.TransactionPartitions = append(v.TransactionPartitions, wire.TransactionLogValuePartitionsSchema{Topic: p.Topic})
		}
		last := &v.TransactionPartitions[len(v.TransactionPartitions)-1]
		last.PartitionIds = append(last.PartitionIds, p.Index)
	}
	return machine.Value(v, valueVersion)
}

func parse(b []byte) (e entry, err error) {
	if len(b) < versionLength {
		return e, fmt.Errorf("a value of %d bytes is too short for its version", len(b))
	}
	version := int16(binary.BigEndian.Uint16(b))
	if version < 0 || version > valueVersion {
		return e, fmt.Errorf("value version %d is unknown, the newest known is %d: a newer release may have written the log", version, valueVersion)
	}
	v := wire.NewTransactionLogValue()
	d := wire.NewDecoder(b[versionLength:])
	v.Decode(&d, version)
	if d.Err() != nil {
		return e, d.Err()
	}
	if v.TransactionStatus < 0 || State(v.TransactionStatus) >= Dead {
		return e, fmt.Errorf("state %d is not one of a transactional id", v.TransactionStatus)
	}
	e = entry{state: State(v.TransactionStatus), producer: v.ProducerId, epoch: v.ProducerEpoch, previous: v.PreviousProducerId, next: v.NextProducerId,
		timeout: v.TransactionTimeoutMs, version: v.ClientTransactionVersion, started: v.TransactionStartTimestampMs, updated: v.TransactionLastUpdateTimestampMs}
	e.undoOverflow()
	for i := range v.TransactionPartitions {
		topic := strings.Clone(v.TransactionPartitions[i].Topic)
		for _, index := range v.TransactionPartitions[i].PartitionIds {
			e.partitions = append(e.partitions, Partition{topic, index})
		}
	}
	slices.SortFunc(e.partitions, comparePartitions)
	return e, nil
}

// Committing reads the value of a record, which may be a tombstone. It reports whether the producer's transaction is
// committed, and may still lack markers.
func Committing(value []byte) (producer int64, commits bool, err error) {
	if value == nil {
		return noID, false, nil
	}

	e, err := parse(value)
	return e.producer, err == nil && e.state == PrepareCommit, err
}

// Apply implements machine.Machine.
func (m *Machine) Apply(r machine.Record) error {
	if r.Control != machine.Data {
		return nil // the shard's own records belong to no transaction
	}
	if len(r.Key) < versionLength || binary.BigEndian.Uint16(r.Key) != 0 {
		return fmt.Errorf("txn: a record's key of %d bytes has an unknown version: a newer release may have written the log", len(r.Key))
	}
	var k wire.TransactionLogKey
	d := wire.NewDecoder(r.Key[versionLength:])
	if k.Decode(&d, 0); d.Err() != nil {
		return fmt.Errorf("txn: the key of a record: %w", d.Err())
	}
	t := m.txns[k.TransactionalId]
	if r.Value == nil {
		if t != nil {
			m.forget(t)
		}
		return nil
	}
	e, err := parse(r.Value)
	if err != nil {
		return fmt.Errorf("txn: the record of transactional id %q: %w", k.TransactionalId, err)
	}
	if t == nil {
		t = m.create(strings.Clone(k.TransactionalId))
	}
	m.stats.Transactions[t.state]--
	m.stats.Transactions[e.state]++

	continues := t.state == Ongoing && e.state == Ongoing
	t.entry, t.lostEpochs = e, 0
	if !m.storedAt.IsZero() && !continues { // Loaded schedules what is replayed
		m.schedule(t, m.storedAt)
	}
	return nil
}

// create adds a transactional id without a producer.
func (m *Machine) create(id string) *transaction {
	t := &transaction{id: id, lastEpoch: noEpoch, entry: entry{producer: noID, epoch: noEpoch, previous: noID, next: noID, started: -1}}
	t.due.Of, t.retry.Of = timer{t: t}, timer{t: t, retry: true}
	m.txns[id] = t
	m.stats.Transactions[t.state]++
	return t
}

func (m *Machine) forget(t *transaction) {
	m.deadlines.Stop(&t.due)
	m.deadlines.Stop(&t.retry)
	delete(m.txns, t.id)
	m.stats.Transactions[t.state]--
}

// Snapshot implements machine.Machine. The ids are in order.
func (m *Machine) Snapshot(emit func(machine.Record)) {
	for _, id := range slices.Sorted(maps.Keys(m.txns)) {
		if t := m.txns[id]; t.producer != noID {
			emit(machine.Record{Key: key(id), Value: t.value()})
		}
	}
}
