package copying

// Filter is the set of classes that a kind of copy gets.
type Filter Class

// The kinds of copies.
const (
	// Records is a new topic with another one's records, as an import or a replay creates it. It lacks the scheduler's
	// checkpoint, so as a delay topic it would deliver its records a second time.
	Records = Filter(Plain | Retaining | Storage)
	// Clone is an empty topic in the same cluster. It belongs to the user who creates it.
	Clone = Records | Filter(Delaying)
	// Cluster is another cluster with the same settings, or a file that describes one.
	Cluster = Clone | Filter(Owner)
	// Mirror is the destination of a mirror, which decides about its own replicas and storage.
	Mirror = Cluster &^ Filter(Storage)
	// Backup is what a store keeps for the restore of a whole cluster, including its mirrors.
	Backup = Cluster | Filter(Mirroring)
	// PointTopic is a topic that comes back alone from a restore point, and so without the scheduler's checkpoint.
	PointTopic = Records | Filter(Mirroring)
	// Renamed is a topic that comes back under another name. No mirror would write to it, or promote it.
	Renamed = ^Filter(Mirroring)
)

// Drops reports whether the copy does not get a key.
func (f Filter) Drops(key string) bool { return Class(f)&ClassOf(key) == 0 }

// Apply returns the settings that the copy gets, in a new map that is never nil.
func (f Filter) Apply(settings map[string]string) map[string]string {
	kept := make(map[string]string, len(settings))
	for key, value := range settings {
		if !f.Drops(key) {
			kept[key] = value
		}
	}
	return kept
}
