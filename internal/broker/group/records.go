package group

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The types of the records in __consumer_offsets that this machine understands. A key
// starts with its type and a value with its version, two bytes each.
const (
	keyOffsetLegacy  = 0 // offsets, as Kafka before 0.9 wrote them
	keyOffset        = 1
	keyGroupMetadata = 2
	keyLastKnown     = 25 // of Kafka 4.4; the keys of all types up to here start with the group's id
)

// The versions of values: those that Kafka 4.4 writes, and the newest that are read.
const (
	offsetValueVersion  = 4 // with a topic id if it is known
	expiringValue       = 1 // the only one with a time of expiry
	groupValueVersion   = 3
	maxOffsetValue      = 4
	maxGroupValue       = 4
	versionPrefixLength = 2
)

func keyType(key []byte) (int16, bool) {
	if len(key) < versionPrefixLength {
		return 0, false
	}
	return int16(binary.BigEndian.Uint16(key)), true
}

func appendKey(kind uint16, m wire.Message) []byte {
	return m.Append(binary.BigEndian.AppendUint16(make([]byte, 0, 64), kind), 0)
}

func offsetKey(group, topic string, partition int32) []byte {
	return appendOffsetKey(make([]byte, 0, 64), group, topic, partition)
}

func appendOffsetKey(b []byte, group, topic string, partition int32) []byte {
	k := wire.OffsetCommitKey{Group: group, Topic: topic, Partition: partition}
	return k.Append(binary.BigEndian.AppendUint16(b, keyOffset), 0)
}

// cutFrom is how much memory the machine gets for the records of committed offsets.
const cutFrom = 4 << 10

// offsetRecord returns the record of a committed offset. Its bytes are cut from a larger piece of memory, which is faster than to
// allocate them for each commit.
func (m *Machine) offsetRecord(group, topic string, partition int32, o *offset) (key, value []byte) {
	const rest = 128 // more than the numbers take
	if need := rest + len(group) + len(topic) + len(o.metadata); need > cap(m.cut)-len(m.cut) {
		m.cut = make([]byte, 0, max(need, cutFrom))
	}
	start := len(m.cut)
	m.cut = appendOffsetKey(m.cut, group, topic, partition)
	middle := len(m.cut)
	m.cut = o.appendTo(m.cut)
	return m.cut[start:middle:middle], m.cut[middle:len(m.cut):len(m.cut)]
}

func groupKey(group string) []byte {
	return appendKey(keyGroupMetadata, &wire.GroupMetadataKey{Group: group})
}

func (o *offset) value() []byte { return o.appendTo(make([]byte, 0, 64+len(o.metadata))) }

// appendTo appends the value of the offset's record.
func (o *offset) appendTo(b []byte) []byte {
	v := wire.OffsetCommitValue{
		Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata,
		CommitTimestamp: o.committed, ExpireTimestamp: o.expires, TopicId: o.topicID,
	}
	version := int16(offsetValueVersion)
	if o.expires >= 0 {
		version = expiringValue
	}
	return v.Append(binary.BigEndian.AppendUint16(b, uint16(version)), version)
}

func parseOffsetValue(b []byte) (o offset, err error) {
	version, err := valueVersion(b, maxOffsetValue)
	if err != nil {
		return o, err
	}
	var v wire.OffsetCommitValue // not through an interface, so that it is not on the heap
	v.Default()
	d := wire.NewDecoder(b[versionPrefixLength:])
	if v.Decode(&d, version); d.Err() != nil {
		return o, d.Err()
	}
	return offset{
		offset: v.Offset, committed: v.CommitTimestamp, expires: v.ExpireTimestamp,
		leaderEpoch: v.LeaderEpoch, topicID: v.TopicId, metadata: v.Metadata,
	}, nil
}

// parseValue decodes b into v, whose strings and bytes alias b.
func parseValue(b []byte, v wire.Message, newest int16) error {
	version, err := valueVersion(b, newest)
	if err != nil {
		return err
	}
	d := wire.NewDecoder(b[versionPrefixLength:])
	v.Decode(&d, version)
	return d.Err()
}

func valueVersion(b []byte, newest int16) (int16, error) {
	if len(b) < versionPrefixLength {
		return 0, fmt.Errorf("a value of %d bytes is too short for its version", len(b))
	}
	version := int16(binary.BigEndian.Uint16(b))
	if version < 0 || version > newest {
		return 0, fmt.Errorf("value version %d is unknown, the newest known is %d: a newer release may have written the log", version, newest)
	}
	return version, nil
}

// groupOf returns the group that a record of a later type belongs to. Its id is the
// first field of all their keys.
func groupOf(key []byte) (string, bool) {
	kind, ok := keyType(key)
	if !ok || kind < 0 || kind > keyLastKnown || len(key) < 4 {
		return "", false
	}
	n := int(int16(binary.BigEndian.Uint16(key[2:])))
	if n < 0 || 4+n > len(key) {
		return "", false
	}
	return string(key[4 : 4+n]), true
}

// Apply implements machine.Machine. Records of later protocols and of unknown types
// are kept as they are, so that Snapshot loses nothing. A record of a known type that
// cannot be read is an error.
func (m *Machine) Apply(r machine.Record) error {
	if r.Control != machine.Data {
		m.offsets.end(r.Producer.ID, r.Control == machine.Commit)
		return nil
	}
	kind, ok := keyType(r.Key)
	if !ok {
		return fmt.Errorf("group: a record's key of %d bytes is too short for its type", len(r.Key))
	}
	m.noteInherited(kind, r)
	var err error
	switch kind {
	case keyOffsetLegacy, keyOffset:
		err = m.applyOffset(r)
	case keyGroupMetadata:
		err = m.applyGroup(r)
	case keyConsumerGroup, keyConsumerTopics, keyConsumerMember, keyConsumerTargetEpoch, keyConsumerTarget, keyConsumerCurrent, keyConsumerRegex:
		err = m.applyConsumer(kind, r)
	case keyShareGroup, keyShareMember, keyShareTargetEpoch, keyShareTarget, keyShareCurrent, keyShareState:
		err = m.applyShare(kind, r)
	case keyStreamsGroup, keyStreamsMember, keyStreamsTargetEpoch, keyStreamsTarget, keyStreamsCurrent, keyStreamsTopology:
		err = m.applyStreams(kind, r)
	default:
		m.applyForeign(r)
	}
	if err != nil {
		return fmt.Errorf("group: record of type %d: %w", kind, err)
	}
	return nil
}

func (m *Machine) applyOffset(r machine.Record) error {
	var k wire.OffsetCommitKey
	d := wire.NewDecoder(r.Key[versionPrefixLength:])
	k.Decode(&d, 0)
	if err := d.Err(); err != nil {
		return err
	}
	at := place{k.Group, partition{k.Topic, k.Partition}}
	deleted, kept := parseKept(at.topic)
	if r.Value == nil {
		if m.offsets.remove(at); kept {
			m.kept.apply(deleted, at, nil)
		}
		return nil
	}
	o, err := parseOffsetValue(r.Value)
	if err != nil {
		return err
	}
	if kept {
		o.metadata = strings.Clone(o.metadata)
		m.kept.apply(deleted, at, &o)
		return nil
	}
	if m.groups[at.group] == nil {
		m.create(strings.Clone(at.group))
	}
	if r.Producer != nil {
		o.metadata = strings.Clone(o.metadata)
		m.offsets.setPending(at, o, *r.Producer)
	} else {
		m.offsets.set(at, o)
	}
	return nil
}

func (m *Machine) applyGroup(r machine.Record) error {
	var k wire.GroupMetadataKey
	d := wire.NewDecoder(r.Key[versionPrefixLength:])
	k.Decode(&d, 0)
	if err := d.Err(); err != nil {
		return err
	}
	if r.Value == nil {
		if g := find[*classic](m, k.Group); g != nil {
			g.stored = nil
			m.forget(g)
		}
		return nil
	}
	v := wire.NewGroupMetadataValue()
	if err := parseValue(r.Value, v, maxGroupValue); err != nil {
		return err
	}
	g := find[*classic](m, k.Group)
	if g == nil {
		if m.groups[k.Group] != nil {
			return fmt.Errorf("group %q is already a %s group", k.Group, m.groups[k.Group].kind())
		}
		g = m.create(strings.Clone(k.Group))
	}
	g.stored = bytes.Clone(r.Value)
	return nil
}

func (m *Machine) applyForeign(r machine.Record) {
	key := string(r.Key)
	_, had := m.foreign[key]
	group, known := groupOf(r.Key)
	if !known && r.Value != nil {
		m.stats.UnknownRecords++
	}
	switch {
	case r.Value != nil:
		m.foreign[key] = bytes.Clone(r.Value)
		if known && !had {
			if m.foreignGroups[group]++; m.vacant(group) {
				m.put(&foreign{base{id: group}})
			}
		}
	case had:
		delete(m.foreign, key)
		if known {
			if m.foreignGroups[group]--; m.foreignGroups[group] == 0 {
				delete(m.foreignGroups, group)
				if g := find[*foreign](m, group); g != nil {
					m.forget(g)
				}
			}
		}
	}
}

// Snapshot implements machine.Machine. Groups come in the order of their ids, each
// with its offsets, then the records of other types. Nothing that is in progress (a
// rebalance, a member that has not joined yet) is part of it.
func (m *Machine) Snapshot(emit func(machine.Record)) {
	for _, id := range sortedKeys(m.groups) {
		m.groups[id].snapshot(emit)
		offsets := m.offsets.groups[id]
		for _, at := range offsets.partitions() {
			if o, ok := offsets.get(at); ok {
				emit(machine.Record{Key: offsetKey(id, at.topic, at.index), Value: o.value()})
			}
			for _, p := range offsets.pending[at] { // newer than the committed one
				emit(machine.Record{Key: offsetKey(id, at.topic, at.index), Value: p.value(), Producer: &p.producer})
			}
		}
	}
	m.kept.each(func(t DeletedTopic, at place, o offset) {
		emit(machine.Record{Key: offsetKey(at.group, keptTopic(t), at.index), Value: o.value()})
	})
	for _, key := range sortedKeys(m.foreign) {
		emit(machine.Record{Key: []byte(key), Value: m.foreign[key]})
	}
}
