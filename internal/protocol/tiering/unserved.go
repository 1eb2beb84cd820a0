package tiering

// Unserved is what a broker's metadata says about the parts of a tiered topic that no leader reports.
type Unserved struct {
	Topic string `json:"topic"`
	// Offline counts the partitions without a leader, and OfflineBytes is what they have in the store.
	Offline      int   `json:"offline_partitions,omitempty"`
	OfflineBytes int64 `json:"offline_bytes,omitempty"`
	// Storeless counts the broker's own replicas if it has no store, so that they cannot lead.
	Storeless int `json:"storeless_replicas,omitempty"`
}
