package tiering

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// maxPartitions is far above what a topic can have. It keeps a foreign object from choosing the size of a list.
const maxPartitions = 1 << 20

// ClusterSnapshot is a cluster's metadata, as far as a restore needs it.
type ClusterSnapshot struct {
	Version   int   `json:"version"`
	WrittenAt int64 `json:"written_at"` // ms since 1970

	// Points is the series of the cluster's restore points. It is empty until the first one is begun.
	Points string `json:"points,omitempty"`
	// Topics are sorted by name, and include the coordinators' topics.
	Topics []Topic `json:"topics"`
	// Deleted are the ids of the deleted topics that could be restored, and the earlier ids of those that were.
	Deleted []string `json:"deleted,omitempty"`
	// DrillOf are the ids of the clusters that topics were restored from without taking over, sorted.
	DrillOf []string `json:"drill_of,omitempty"`
	// Retention applies to the topics that do not set their own.
	Retention Retention `json:"retention"`

	Settings []Settings `json:"settings,omitempty"`
	ACLs     []ACL      `json:"acls,omitempty"`
	Quotas   []Quota    `json:"quotas,omitempty"`
	Users    []User     `json:"users,omitempty"`
}

// Topic is a topic without its records.
type Topic struct {
	Name              string            `json:"name"`
	ID                string            `json:"id"`
	Partitions        int32             `json:"partitions"`
	ReplicationFactor int16             `json:"replication_factor"`
	Configs           map[string]string `json:"configs,omitempty"` // its own, without the keys of a restore
	// WantedReplicas is how many replicas it gets once there are brokers for them, or 0 if it keeps its number.
	WantedReplicas int16 `json:"wanted_replicas,omitempty"`
}

// Retention has the defaults that decide which records a topic accepts and keeps.
type Retention struct {
	// Ms and Bytes are the values of retention.ms and retention.bytes.
	Ms    int64 `json:"ms"`
	Bytes int64 `json:"bytes"`
	// Configs has all of these defaults, by the keys of topics. Old snapshots lack it.
	Configs map[string]string `json:"configs,omitempty"`
}

// Values returns the known defaults in a new map, by the keys of topics.
func (r Retention) Values() map[string]string {
	values := map[string]string{
		"retention.ms":    strconv.FormatInt(r.Ms, 10),
		"retention.bytes": strconv.FormatInt(r.Bytes, 10),
	}
	maps.Copy(values, r.Configs)
	return values
}

// Settings are the keys that were set at run time on brokers, a group or a subscription to clients' metrics.
type Settings struct {
	// Type is the type of the resource in Kafka's DescribeConfigs. An empty Name stands for all brokers.
	Type   int8              `json:"type"`
	Name   string            `json:"name"`
	Values map[string]string `json:"values,omitempty"`
	// Secrets are the keys whose values are left out.
	Secrets []string `json:"secrets,omitempty"`
}

// ACL is an access control entry, with the numbers of Kafka's CreateAcls.
type ACL struct {
	ResourceType int8   `json:"resource_type"`
	ResourceName string `json:"resource_name"`
	PatternType  int8   `json:"pattern_type"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    int8   `json:"operation"`
	Permission   int8   `json:"permission"`
}

// Quota has the quotas of an entity.
type Quota struct {
	// Entity has a name for each of its types, or null for the default.
	Entity map[string]*string `json:"entity"`
	Values map[string]float64 `json:"values"`
}

// User is a user of SCRAM.
type User struct {
	Name string `json:"name"`
	// Keys are the salted keys for each mechanism, as in klamm.first.users. Brokers do not pass them on to clients.
	Keys []string `json:"keys,omitempty"`
}

// OffsetsSnapshot has the offsets that one shard of a coordinator keeps.
type OffsetsSnapshot struct {
	Version   int   `json:"version"`
	WrittenAt int64 `json:"written_at"` // ms since 1970
	// Positions are sorted by group and topic.
	Positions []Position `json:"positions"`
}

// Position is where a group is in a topic.
type Position struct {
	Group   string   `json:"group"`
	Share   bool     `json:"share,omitempty"` // the group is a share group
	Topic   string   `json:"topic"`
	TopicID string   `json:"topic_id"`
	Offsets []Offset `json:"offsets"`
}

// Offset is the first record of a partition that a group is not done with.
type Offset struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
	// Metadata is what the group has committed with it. Some clients commit bytes that are not text.
	Metadata []byte `json:"metadata,omitempty"`
}

// RestoreRecord lists steps of a restore that a cluster has done, so that it never repeats them.
type RestoreRecord struct {
	Version int `json:"version"`
	// Witnesses are ids of that cluster's topics and log directories. They tell it from others that have had its id.
	Witnesses []string `json:"witnesses"`
	Steps     []string `json:"steps"`
}

func (*RestoreRecord) check() error { return nil }

// Check refuses a topic that no cluster can have had.
func (t Topic) Check() error {
	if t.Name == "" || t.Partitions < 1 || t.Partitions > maxPartitions {
		return fmt.Errorf("topic %q has %d partitions", t.Name, t.Partitions)
	}
	return nil
}

func (s *ClusterSnapshot) check() error {
	for _, t := range s.Topics {
		if err := t.Check(); err != nil {
			return err
		}
	}
	return nil
}

func (s *OffsetsSnapshot) check() error {
	for _, p := range s.Positions {
		if slices.ContainsFunc(p.Offsets, func(o Offset) bool { return o.Partition < 0 || o.Offset < 0 }) {
			return errors.New("it has a negative partition or offset")
		}
	}
	return nil
}
