package mirrors

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/statelog"
)

// format is the first byte of each value, and JSON follows. A release that meets another one leaves the mirror alone.
const format = '1'

// The kinds of records. A key is KIND/MIRROR, with more parts for those that a mirror has several of.
const (
	kindMirror    = "mirror"
	kindTopic     = "topic"
	kindPartition = "partition"
	kindShifts    = "shifts"
	kindGroup     = "group"
	kindACLs      = "acls"
	kindUsers     = "users"
	kindWaits     = "waits"
	kindStatus    = "status"
	kindCheck     = "check"
	kindCut       = "cut"
)

// State is what StateTopic adds up to. Its maps change, but the records in them never do. Use it within Log.View or Log.Update.
type State struct {
	// Checks are the dry runs, by their ids.
	Checks map[string]*Check

	mirrors map[string]*Stored
	// withoutGroups leaves Stored.Groups and Stored.CutGroups empty. They have every offset of every group, and only the
	// service needs them.
	withoutGroups bool
}

// Stored is everything that is stored about one mirror.
type Stored struct {
	// Name is the mirror's name.
	Name string
	// Mirror is its record.
	Mirror *Mirror
	// Topics, Groups and Waits are by the name of the topic, the group and the instance.
	Topics map[string]*Topic
	Groups map[string]*Group
	Waits  map[string]*Waits
	// ACLs and Users may be nil.
	ACLs  *ACLs
	Users *Users
	// CommonCut is nil unless the mirror is a standby. CutTopics and CutGroups are the rest of that cut.
	CommonCut *CommonCut
	CutTopics map[string]*CutTopic
	CutGroups map[string]*CutGroup

	partitions map[PartitionID]*Partition
	shifts     map[PartitionID]map[int64]*Shifts
	status     []byte           // decoded on demand, because most of the topic's records are outdated ones of this kind
	keys       map[string]error // of all its records, with the reason why one cannot be read
	statuses   int
	unreadable int
}

// NewState returns an empty state.
func NewState() *State {
	s := &State{}
	s.Reset()
	return s
}

// Reset implements statelog.State.
func (s *State) Reset() { s.Checks, s.mirrors = map[string]*Check{}, map[string]*Stored{} }

// Names returns the names of the mirrors, sorted.
func (s *State) Names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.mirrors)), func(name string) bool { return s.Mirror(name) == nil })
}

// Mirror returns what is stored about a mirror, or nil.
func (s *State) Mirror(name string) *Stored {
	if m := s.mirrors[name]; m != nil && m.Mirror != nil {
		return m
	}
	return nil
}

// Apply implements statelog.State.
func (s *State) Apply(key, value []byte) error {
	kind, rest, _ := strings.Cut(string(key), "/")
	if kind == kindCheck {
		return set(s.Checks, rest, value)
	}

	name, rest, _ := strings.Cut(rest, "/")
	m := s.mirrors[name]
	if m == nil {
		m = newStored(name)
		s.mirrors[name] = m
	}

	var err error
	if s.withoutGroups && (kind == kindGroup || kind == kindCut && strings.HasPrefix(rest, cutOfGroup+"/")) {
		_, err = decode[struct{}](value)
	} else {
		err = m.apply(kind, rest, value)
	}

	m.track(string(key), value != nil, err)
	if len(m.keys) == 0 {
		delete(s.mirrors, name)
	}
	return err
}

// Inherit implements statelog.Heir. A restored mirror is paused: the cluster that the point was taken of may still run it, and
// the source may have moved on.
func (s *State) Inherit(key, value []byte) error {
	kind, name, _ := strings.Cut(string(key), "/")
	if kind == kindCheck || kind == kindStatus || kind == kindWaits {
		return nil
	}

	err := s.Apply(key, value)
	if m := s.Mirror(name); kind == kindMirror && m != nil {
		m.Mirror.Paused, m.Mirror.Restored = true, true
	}
	return err
}

func newStored(name string) *Stored {
	return &Stored{
		Name:       name,
		Topics:     map[string]*Topic{},
		Groups:     map[string]*Group{},
		Waits:      map[string]*Waits{},
		CutTopics:  map[string]*CutTopic{},
		CutGroups:  map[string]*CutGroup{},
		partitions: map[PartitionID]*Partition{},
		shifts:     map[PartitionID]map[int64]*Shifts{},
		keys:       map[string]error{},
	}
}

func (m *Stored) apply(kind, rest string, value []byte) (err error) {
	switch kind {
	case kindMirror:
		if m.Mirror, err = decode[Mirror](value); err != nil {
			m.Mirror = &Mirror{} // it stays in the list, with its problem
		}
	case kindACLs:
		m.ACLs, err = decode[ACLs](value)
	case kindUsers:
		m.Users, err = decode[Users](value)
	case kindStatus:
		m.status = slices.Clone(value)
		m.statuses++
	case kindTopic:
		err = set(m.Topics, rest, value)
	case kindGroup:
		err = set(m.Groups, rest, value)
	case kindWaits:
		err = set(m.Waits, rest, value)
	case kindCut:
		err = m.applyToCut(rest, value)
	case kindPartition, kindShifts:
		err = m.applyToPartition(kind, rest, value)
	default:
		err = fmt.Errorf("%q is not a kind of record that this release knows", kind)
	}
	return err
}

func (m *Stored) applyToPartition(kind, rest string, value []byte) error {
	topic, rest, _ := strings.Cut(rest, "/")
	number, rest, _ := strings.Cut(rest, "/")
	index, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return err
	}

	id := PartitionID{topic, int32(index)}
	if kind == kindPartition {
		return set(m.partitions, id, value)
	}

	first, err := strconv.ParseInt(rest, 10, 64)
	if err != nil {
		return err
	}
	if m.shifts[id] == nil {
		m.shifts[id] = map[int64]*Shifts{}
	}
	return set(m.shifts[id], first, value)
}

// track notes whether a record exists, and whether it could be read.
func (m *Stored) track(key string, exists bool, err error) {
	if m.keys[key] != nil {
		m.unreadable--
	}

	delete(m.keys, key)
	if exists {
		m.keys[key] = err
	}

	if m.keys[key] != nil {
		m.unreadable++
	}
}

// Definition parses the mirror's definition. It fails if any record of the mirror cannot be read, since acting on the others
// alone could lose records.
func (m *Stored) Definition() (*Definition, error) {
	if m.unreadable == 0 {
		return Parse(m.Name, m.Mirror.Properties)
	}

	keys := slices.Sorted(maps.Keys(m.keys))
	key := keys[slices.IndexFunc(keys, func(key string) bool { return m.keys[key] != nil })]
	return nil, fmt.Errorf("record %s of topic %s cannot be read: %w", key, StateTopic, m.keys[key])
}

// Unreadable reports whether a record of the mirror cannot be read.
func (m *Stored) Unreadable() bool { return m.unreadable > 0 }

// Partition returns the record of a partition in its topic's round, which is empty if there is none. The topic must exist.
func (m *Stored) Partition(id PartitionID) Partition {
	round := m.Topics[id.Topic].Round
	if p := m.partitions[id]; p != nil && p.Round == round {
		return *p
	}
	return Partition{Round: round}
}

// Began returns when the first record of a topic was fetched in its present round, or zero.
func (m *Stored) Began(topic string) (first time.Time) {
	for id := range m.partitions {
		if id.Topic != topic {
			continue
		}
		if began := m.Partition(id).Began; !began.IsZero() && (first.IsZero() || began.Before(first)) {
			first = began
		}
	}
	return first
}

// Stopped returns the topics that have stopped, or have a partition that has.
func (m *Stored) Stopped() map[string]bool {
	stopped := map[string]bool{}
	for name, t := range m.Topics {
		stopped[name] = t.Stop != ""
	}

	for id, p := range m.partitions {
		if t := m.Topics[id.Topic]; t != nil && p.Round == t.Round && p.Stop != "" {
			stopped[id.Topic] = true
		}
	}
	return stopped
}

// Shifts returns the records with the shifts of a partition, in order. The topic must exist.
func (m *Stored) Shifts(id PartitionID) (records []*Shifts) {
	for _, first := range slices.Sorted(maps.Keys(m.shifts[id])) {
		if r := m.shifts[id][first]; r.Round == m.Topics[id.Topic].Round && len(r.Pairs) > 0 {
			records = append(records, r)
		}
	}
	return records
}

// Status returns what the service has last reported, or nil.
func (m *Stored) Status() *Status {
	status, _ := decode[Status](expandStatus(m.status)) // one that cannot be read is as good as none
	return status
}

// StatusVersion changes whenever Status may have changed.
func (m *Stored) StatusVersion() int { return m.statuses }

// PutMirror returns the record that stores the mirror.
func (m *Stored) PutMirror(r *Mirror) statelog.Record { return encode(r, kindMirror, m.Name) }

// PutACLs returns the record that stores the ACLs that the mirror has created.
func (m *Stored) PutACLs(a *ACLs) statelog.Record { return encode(a, kindACLs, m.Name) }

// PutUsers returns the record that stores the passwords that the mirror has copied.
func (m *Stored) PutUsers(u *Users) statelog.Record { return encode(u, kindUsers, m.Name) }

// PutStatus returns the record that stores the mirror's status.
func (m *Stored) PutStatus(s *Status) statelog.Record {
	r := encode(s, kindStatus, m.Name)
	r.Value = compressStatus(r.Value)
	return r
}

// PutTopic returns the record that stores a topic. As for the methods that follow, nil deletes it.
func (m *Stored) PutTopic(name string, t *Topic) statelog.Record {
	return encode(t, kindTopic, m.Name, name)
}

// PutPartition returns the record that stores a partition.
func (m *Stored) PutPartition(id PartitionID, p *Partition) statelog.Record {
	return encode(p, kindPartition, m.Name, id.String())
}

// PutShifts returns the record that stores the shifts that begin at an offset of the copy.
func (m *Stored) PutShifts(id PartitionID, first int64, s *Shifts) statelog.Record {
	return encode(s, kindShifts, m.Name, id.String(), strconv.FormatInt(first, 10))
}

// PutGroup returns the record that stores a group.
func (m *Stored) PutGroup(name string, g *Group) statelog.Record {
	return encode(g, kindGroup, m.Name, name)
}

// PutWaits returns the record that stores what an instance waits for.
func (m *Stored) PutWaits(instance string, w *Waits) statelog.Record {
	return encode(w, kindWaits, m.Name, instance)
}

// PutCheck returns the record that stores a dry run.
func PutCheck(id string, c *Check) statelog.Record { return encode(c, kindCheck, id) }

// DropPartitions returns the records that delete what is stored about the partitions of a topic.
func (m *Stored) DropPartitions(topic string) (records []statelog.Record) {
	for id := range m.partitions {
		if id.Topic == topic {
			records = append(records, m.PutPartition(id, nil))
		}
	}

	for id, all := range m.shifts {
		for first := range all {
			if id.Topic == topic {
				records = append(records, m.PutShifts(id, first, nil))
			}
		}
	}
	return records
}

// drop returns the records that delete the mirror. Its own comes first, because a reader may get them in several responses, and
// would take a mirror without topics for a new one.
func (m *Stored) drop() []statelog.Record {
	own := m.PutMirror(nil)
	records := []statelog.Record{own}
	for key := range m.keys {
		if key != string(own.Key) {
			records = append(records, statelog.Record{Key: []byte(key)})
		}
	}
	return records
}

func encode[T any](value *T, key ...string) statelog.Record {
	r := statelog.Record{Key: []byte(strings.Join(key, "/"))}
	if value != nil {
		text, _ := json.Marshal(value) // records hold nothing that can fail
		r.Value = append([]byte{format}, text...)
	}
	return r
}

// decode returns nil for a tombstone.
func decode[T any](value []byte) (*T, error) {
	if value == nil {
		return nil, nil
	}
	if len(value) == 0 || value[0] != format {
		return nil, fmt.Errorf("its format is not %c; use the release that wrote it", format)
	}

	decoded := new(T)
	if err := json.Unmarshal(value[1:], decoded); err != nil {
		return nil, err
	}
	if record, ok := any(decoded).(interface{ consistent() bool }); ok && !record.consistent() {
		return nil, errors.New("its fields contradict each other")
	}
	return decoded, nil
}

func set[K comparable, T any](records map[K]*T, key K, value []byte) error {
	decoded, err := decode[T](value)
	if decoded == nil {
		delete(records, key)
	} else {
		records[key] = decoded
	}
	return err
}
