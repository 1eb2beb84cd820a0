package tiering

import "time"

// KeySnapshotInterval is the broker key for the time between two snapshots.
const KeySnapshotInterval = "klamm.remote.snapshot.interval.ms"

// ReportQuery asks a broker about its tiered storage.
type ReportQuery struct {
	// Topics limits the partitions to these topics, unless it is empty.
	Topics []string `json:"topics,omitempty"`
	// Check makes the broker try its store first.
	Check bool `json:"check,omitempty"`
	// Marks makes it look for the other brokers' marks first.
	Marks bool `json:"marks,omitempty"`
}

// Report is what a broker says about its store.
type Report struct {
	// Unserved is sorted by topic. A broker without a store reports only this and Ignored.
	Unserved []Unserved `json:"unserved,omitempty"`
	// Ignored says why the broker has no store although its configuration asks for one.
	Ignored string `json:"store_ignored,omitempty"`
	// Store names the store.
	Store string `json:"store"`
	Status
	// Checks are what failed in the latest check of the credentials, the bucket and the rights.
	Checks []Failure `json:"check_failures,omitempty"`
	// Snapshots says why the broker cannot upload snapshots, or is nil.
	Snapshots *Failure `json:"snapshot_failure,omitempty"`
}

// CatalogQuery asks a broker what its store has. The empty query asks for the clusters.
type CatalogQuery struct {
	// Cluster is the id of a cluster, or ID/GENERATION. It asks for that cluster's contents.
	Cluster string `json:"cluster,omitempty"`
	// Topic limits the contents to the topics with this name.
	Topic string `json:"topic,omitempty"`
	// Shard is one of Contents.Shards, and asks for its offsets instead.
	Shard string `json:"shard,omitempty"`
	// Verify is the home of a topic, and asks for its losses instead. It needs no other field.
	Verify string `json:"verify,omitempty"`
	// Watch asks whether Cluster still writes to the store instead.
	Watch *WatchQuery `json:"watch,omitempty"`
	// Record has the broker add these steps to Contents.Restored instead.
	Record []string `json:"record,omitempty"`
}

// WatchQuery has what a broker needs to judge a cluster that writes no marks.
type WatchQuery struct {
	// UploadIntervalMs is the cluster's upload interval, or 0 for the broker's default.
	UploadIntervalMs int64 `json:"upload_interval_ms"`
}

// Activity is the latest sign in the store that a cluster runs.
type Activity struct {
	// Latest changes whenever the cluster renews a mark, or uploads if it has none.
	Latest string `json:"latest"`
	// WaitMs is how much longer Latest has to stay the same until the cluster counts as gone.
	WaitMs int64 `json:"wait_ms"`
}

// Catalog is the answer to a [CatalogQuery].
type Catalog struct {
	// Store names the store.
	Store    string          `json:"store"`
	Clusters []StoredCluster `json:"clusters,omitempty"`
	// Contents is nil if the store has no such cluster. Then Clusters says which it has.
	Contents *Contents        `json:"contents,omitempty"`
	Offsets  *OffsetsSnapshot `json:"offsets,omitempty"`
	Losses   []Loss           `json:"losses,omitempty"`
	Activity *Activity        `json:"activity,omitempty"`
	// Damage names the objects that could not be read, so that older ones, or none, were used.
	Damage []string `json:"damage,omitempty"`
}

// Loss is what the newest manifest of a partition names and the store lacks.
type Loss struct {
	Partition int32 `json:"partition"`
	// Objects counts those that are missing or too short, and Keys has the first few.
	Objects int      `json:"objects"`
	Keys    []string `json:"keys"`
	// Records is an upper bound: the offsets that a restored partition lacks or cannot serve.
	Records int64 `json:"records"`
	// OlderEnd is where the partition ends if an older manifest is complete, which a restore then uses.
	OlderEnd *int64 `json:"older_end,omitempty"`
}

// StoredCluster is a generation of a cluster that has snapshots in the store.
type StoredCluster struct {
	ID string `json:"id"`
	// Generation tells apart the clusters that have had the same id. It is the time of the first snapshot.
	Generation string `json:"generation"`
	// Current says that this is the cluster that was asked.
	Current bool `json:"current"`
	// ChangedAt is when the latest snapshot of the metadata was written.
	ChangedAt time.Time `json:"changed_at"`
	// Topics counts all but the coordinators' topics, and Tiered has the names of the tiered ones.
	Topics int      `json:"topics"`
	Tiered []string `json:"tiered_topics"`
	// DrillOf are the clusters whose objects its topics read without having taken them over.
	DrillOf []string `json:"drill_of"`
}

// Contents is what a cluster has in the store.
type Contents struct {
	// Cluster has no generation if there is no snapshot. Then only the tiered topics are known.
	Cluster StoredCluster `json:"cluster"`
	// Others are the other generations with the same id.
	Others []string `json:"others,omitempty"`

	// Topics are sorted by name.
	Topics []StoredTopic `json:"topics"`
	// Retention is the default that the cluster had, or nil if it is unknown. RetentionHere is the asked broker's.
	Retention     *Retention `json:"retention"`
	RetentionHere Retention  `json:"retention_here"`

	Settings []Settings `json:"settings,omitempty"`
	ACLs     []ACL      `json:"acls,omitempty"`
	Quotas   []Quota    `json:"quotas,omitempty"`
	Users    []User     `json:"users,omitempty"`
	// Shards name the snapshots of offsets.
	Shards []string `json:"shards,omitempty"`
	// Restored are the steps of a restore from this cluster that the asked one has recorded as done.
	Restored []string `json:"restored,omitempty"`
}

// StoredTopic is a topic in the store.
type StoredTopic struct {
	Topic
	// Deleted says that the topic had been deleted, or that a later one has its name.
	Deleted bool `json:"deleted"`
	// Stored are its partitions that have a manifest, in order.
	Stored []StoredPartition `json:"stored,omitempty"`
	// Owner is the topic that has taken over its objects, unless that is in the asked cluster.
	Owner Home `json:"owner,omitempty"`
}

// StoredPartition sums up the newest manifest of a partition. Times are in ms since 1970, or -1 without records.
type StoredPartition struct {
	Partition      int32 `json:"partition"`
	Start          int64 `json:"start"`
	End            int64 `json:"end"`
	Bytes          int64 `json:"bytes"`
	FirstTimestamp int64 `json:"first_timestamp"`
	MaxTimestamp   int64 `json:"max_timestamp"`
	WrittenAt      int64 `json:"written_at"`
}
