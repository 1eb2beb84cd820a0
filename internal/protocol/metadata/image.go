package metadata

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Image is the state of the cluster at some offset of the metadata log. It never changes: Apply returns a new
// image, which shares with the old one what is the same. What the methods return belongs to the image and must
// not be changed.
type Image struct {
	clusterID  string
	offset     int64
	epoch      int32
	partitions int
	// topicsOffset is that of the last change that created or deleted a topic.
	topicsOffset int64
	// latestErasure and forgottenErasure are the greatest ids that were added and removed.
	latestErasure, forgottenErasure erasing.ID

	topics         index[string, byName]
	ids            index[wire.UUID, byID]
	deleted        index[wire.UUID, deletedItem] // topics that can be restored
	tiers          index[PartitionID, tierItem]
	brokers        index[int32, brokerItem]
	controllers    index[int32, controllerItem]
	features       index[string, feature]
	configs        index[ConfigResource, configItem]
	acls           index[wire.UUID, aclItem]
	quotas         index[string, quotaItem]
	scrams         index[scramKey, scramItem]
	tokens         index[string, tokenItem]
	erasures       index[erasing.ID, erasureItem]
	backup         *points.State // nil until a record sets it
	producerIDs    *wire.ProducerIdsRecord
	zkMigration    *wire.ZkMigrationStateRecord
	nextProducerID int64
}

// New returns the image of a cluster whose metadata log is empty. Its offset and epoch are -1.
func New(clusterID string) *Image { return &Image{clusterID: clusterID, offset: -1, epoch: -1} }

// ClusterID returns the id that New was called with. No record has it.
func (i *Image) ClusterID() string { return i.clusterID }

// Offset returns the offset and the epoch of the last record, or -1.
func (i *Image) Offset() (offset int64, epoch int32) { return i.offset, i.epoch }

// TopicsOffset returns the offset at which a topic was created or deleted the last time.
func (i *Image) TopicsOffset() int64 { return i.topicsOffset }

// Topic is a topic with all its partitions.
type Topic struct {
	Name       string
	ID         wire.UUID
	Partitions []Partition // the index is the partition's number
	Origin     Origin      // where it was restored from
	Growth     *Growth     // nil unless it has just got more partitions
}

// Partition is the state of a partition, as the controller decides it.
type Partition struct {
	*Placement
	Truncations Truncations // by failovers of a standby

	Leader         int32  // broker id, NoLeader when there is none
	LeaderEpoch    int32  // one more at each election
	PartitionEpoch int32  // one more at each change
	UncleanEpoch   int32  // the leader epoch of the latest election that was allowed to lose records; 0 for none
	PlacedAt       uint32 // when a client or the balancer last chose the replicas, in seconds since 1970; 0 for never
	PlacedBy       Placer
	RecoveryState  int8 // Recovered, or Recovering after an unclean election
	Handover       bool // the leader is about to be replaced, and lets its followers catch up first
	// Wanted is how many replicas the partition gets once there are brokers for them. It is 0 if those that it has were chosen.
	Wanted uint8
}

// Placement says which brokers have a partition, and which of them are in sync. Partitions with equal lists
// share one Placement.
type Placement struct {
	Replicas     []int32     // broker ids; the first is the preferred leader
	Directories  []wire.UUID // the log directory of each replica, in the order of Replicas
	ISR          []int32     // in-sync replicas
	ELR          []int32     // eligible leader replicas: left the ISR while it was below min.insync.replicas (KIP-966)
	LastKnownELR []int32     // the last leader, and former members of the ELR that may have lost their ends (KIP-966)
	Adding       []int32     // replicas that a reassignment adds; part of Replicas
	Removing     []int32     // replicas that a reassignment removes; still part of Replicas
}

// NoLeader is the Leader of a partition without a leader.
const NoLeader int32 = -1

// The values of Partition.RecoveryState.
const (
	Recovered  int8 = 0
	Recovering int8 = 1
)

// Well-known log directories in Placement.Directories (KIP-858).
var (
	UnassignedDirectory = wire.UUID{}        // the broker has not said which directory
	LostDirectory       = wire.UUID{15: 1}   // the directory is offline
	MigratingDirectory  = wire.UUID{15: 2}   // kept from before directories had ids
	reservedDirectories = wire.UUID{15: 100} // ids up to this one name no real directory
)

// IsRealDirectory reports whether id is the id of a log directory, and not a reserved one.
func IsRealDirectory(id wire.UUID) bool {
	return bytes.Compare(id[:], reservedDirectories[:]) > 0
}

// Broker is a registered broker.
type Broker struct {
	ID                   int32
	Epoch                int64     // offset of its registration record (KIP-631)
	Incarnation          wire.UUID // one for each start of the process
	Endpoints            []Endpoint
	Features             []FeatureRange // what it supports, sorted by name
	Rack                 *string        // nil is none
	Fenced               bool           // can neither lead nor be in an ISR
	InControlledShutdown bool
	Directories          []wire.UUID // its log directories that are online
	Cordoned             []wire.UUID // those that take no new replicas (KIP-1066)
}

// Endpoint is an address of a broker.
type Endpoint struct {
	Listener         string // name of the listener
	Host             string
	Port             uint16
	SecurityProtocol int16 // as in Kafka: PLAINTEXT 0, SSL 1, SASL_PLAINTEXT 2, SASL_SSL 3
}

// FeatureRange is the range of levels that a broker supports of a feature.
type FeatureRange struct {
	Name     string
	Min, Max int16
}

// Endpoint returns the broker's address on a listener.
func (b *Broker) Endpoint(listener string) (Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return Endpoint{}, false
}

// Active reports whether the broker can lead and be in an ISR: it is neither fenced nor shutting down.
func (b *Broker) Active() bool { return !b.Fenced && !b.InControlledShutdown }

// ConfigResource identifies something that has configs, such as a topic, a broker or a group.
type ConfigResource struct {
	Type int8   // as in Kafka's ConfigResource
	Name string // for BrokerResource, "" means the defaults of all brokers
}

// The types of a ConfigResource.
const (
	TopicResource         int8 = 2
	BrokerResource        int8 = 4
	BrokerLoggerResource  int8 = 8
	ClientMetricsResource int8 = 16
	GroupResource         int8 = 32
)

// Topic returns the topic of that name, or nil.
func (i *Image) Topic(name string) *Topic {
	t, _ := getItem(&i.topics, name)
	return t.Topic
}

// TopicByID returns the topic of that id, or nil.
func (i *Image) TopicByID(id wire.UUID) *Topic {
	t, _ := getItem(&i.ids, id)
	return t.Topic
}

// Topics yields all topics, sorted by name.
func (i *Image) Topics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for t := range allItems(&i.topics) {
			if !yield(t.Topic) {
				return
			}
		}
	}
}

// TopicsFrom yields the topics whose names are not before name, sorted by name.
func (i *Image) TopicsFrom(name string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		c, n, _ := findItem(&i.topics, name)
		for ; c < len(i.topics.chunks); c++ {
			for items := i.topics.chunks[c].items; n < len(items); n++ {
				if !yield(items[n].Topic) {
					return
				}
			}
			n = 0
		}
	}
}

// NumTopics returns how many topics there are.
func (i *Image) NumTopics() int { return i.topics.size }

// NumPartitions returns how many partitions all topics have together.
func (i *Image) NumPartitions() int { return i.partitions }

// Broker returns the registered broker of that id, or nil.
func (i *Image) Broker(id int32) *Broker {
	b, _ := getItem(&i.brokers, id)
	return b.Broker
}

// Brokers returns all registered brokers, sorted by id. The slice is the caller's.
func (i *Image) Brokers() []*Broker {
	list := make([]*Broker, 0, i.brokers.size)
	for b := range allItems(&i.brokers) {
		list = append(list, b.Broker)
	}
	return list
}

// NumActive returns how many brokers are registered and not fenced.
func (i *Image) NumActive() (n int) {
	for b := range allItems(&i.brokers) {
		if !b.Fenced {
			n++
		}
	}
	return n
}

// Controllers returns the registrations of the controllers, sorted by id (KIP-919). The slice is the caller's.
func (i *Image) Controllers() []*wire.RegisterControllerRecord {
	list := make([]*wire.RegisterControllerRecord, 0, i.controllers.size)
	for c := range allItems(&i.controllers) {
		list = append(list, c.RegisterControllerRecord)
	}
	return list
}

// Controller returns the registration of a controller, or nil.
func (i *Image) Controller(id int32) *wire.RegisterControllerRecord {
	c, _ := getItem(&i.controllers, id)
	return c.RegisterControllerRecord
}

// Feature returns the finalized level of a feature, 0 when it is not finalized.
func (i *Image) Feature(name string) int16 {
	f, _ := getItem(&i.features, name)
	return f.level
}

// Features yields the finalized features with their levels, sorted by name.
func (i *Image) Features() iter.Seq2[string, int16] {
	return func(yield func(string, int16) bool) {
		for f := range allItems(&i.features) {
			if !yield(f.name, f.level) {
				return
			}
		}
	}
}

// Config returns the dynamic configs of a resource, or nil.
func (i *Image) Config(resourceType int8, name string) map[string]string {
	c, _ := getItem(&i.configs, ConfigResource{resourceType, name})
	return c.values
}

// ConfigResources yields the resources with dynamic configs, sorted by type and name, and their configs.
func (i *Image) ConfigResources() iter.Seq2[ConfigResource, map[string]string] {
	return func(yield func(ConfigResource, map[string]string) bool) {
		for c := range allItems(&i.configs) {
			if !yield(c.resource, c.values) {
				return
			}
		}
	}
}

// NextProducerID returns the first producer id that no broker has been given.
func (i *Image) NextProducerID() int64 { return i.nextProducerID }

// ACLs yields the access control entries, sorted by id.
func (i *Image) ACLs() iter.Seq[*wire.AccessControlEntryRecord] {
	return func(yield func(*wire.AccessControlEntryRecord) bool) {
		for a := range allItems(&i.acls) {
			if !yield(a.AccessControlEntryRecord) {
				return
			}
		}
	}
}

// ACL returns the access control entry of that id, or nil.
func (i *Image) ACL(id wire.UUID) *wire.AccessControlEntryRecord {
	a, _ := getItem(&i.acls, id)
	return a.AccessControlEntryRecord
}

// SCRAM yields the SCRAM credentials, sorted by user and mechanism.
func (i *Image) SCRAM() iter.Seq[*wire.UserScramCredentialRecord] {
	return func(yield func(*wire.UserScramCredentialRecord) bool) {
		for s := range allItems(&i.scrams) {
			if !yield(s.UserScramCredentialRecord) {
				return
			}
		}
	}
}

// The items of the indexes.
type (
	byName         struct{ *Topic }
	byID           struct{ *Topic }
	brokerItem     struct{ *Broker }
	controllerItem struct {
		*wire.RegisterControllerRecord
	}
	feature struct {
		name  string
		level int16
	}
	configItem struct {
		resource ConfigResource
		values   map[string]string
	}
	aclItem struct {
		*wire.AccessControlEntryRecord
	}
	quotaItem struct {
		key    string
		entity []wire.ClientQuotaRecordEntityData
		values map[string]float64
	}
	scramKey struct {
		name      string
		mechanism int8
	}
	scramItem struct {
		*wire.UserScramCredentialRecord
	}
	tokenItem struct{ *wire.DelegationTokenRecord }
)

func (t byName) compare(name string) int          { return strings.Compare(t.Name, name) }
func (t byID) compare(id wire.UUID) int           { return bytes.Compare(t.ID[:], id[:]) }
func (b brokerItem) compare(id int32) int         { return cmp.Compare(b.ID, id) }
func (c controllerItem) compare(id int32) int     { return cmp.Compare(c.ControllerId, id) }
func (f feature) compare(name string) int         { return strings.Compare(f.name, name) }
func (a aclItem) compare(id wire.UUID) int        { return bytes.Compare(a.Id[:], id[:]) }
func (q quotaItem) compare(key string) int        { return strings.Compare(q.key, key) }
func (t tokenItem) compare(id string) int         { return strings.Compare(t.TokenId, id) }
func (c configItem) compare(k ConfigResource) int { return c.resource.compare(k) }
func (s scramItem) compare(k scramKey) int {
	return cmp.Or(strings.Compare(s.Name, k.name), cmp.Compare(s.Mechanism, k.mechanism))
}

func (r ConfigResource) compare(o ConfigResource) int {
	return cmp.Or(cmp.Compare(r.Type, o.Type), strings.Compare(r.Name, o.Name))
}

// Equal reports whether two placements have equal lists.
func (p *Placement) Equal(q *Placement) bool {
	return p == q || slices.Equal(p.Replicas, q.Replicas) && slices.Equal(p.Directories, q.Directories) &&
		slices.Equal(p.ISR, q.ISR) && slices.Equal(p.ELR, q.ELR) && slices.Equal(p.LastKnownELR, q.LastKnownELR) &&
		slices.Equal(p.Adding, q.Adding) && slices.Equal(p.Removing, q.Removing)
}

// Equal reports whether two partitions are in the same state.
func (p Partition) Equal(q Partition) bool {
	return p.Leader == q.Leader && p.LeaderEpoch == q.LeaderEpoch && p.PartitionEpoch == q.PartitionEpoch &&
		p.UncleanEpoch == q.UncleanEpoch && p.Handover == q.Handover && p.RecoveryState == q.RecoveryState &&
		p.PlacedAt == q.PlacedAt && p.PlacedBy == q.PlacedBy && p.Wanted == q.Wanted &&
		p.Truncations == q.Truncations && p.Placement.Equal(q.Placement)
}
