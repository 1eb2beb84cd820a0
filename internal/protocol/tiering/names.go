package tiering

import (
	"cmp"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Home is where a topic has its objects: the id of the cluster, a slash and the id of the topic.
type Home string

// HomeOf returns the home of a topic.
func HomeOf(cluster string, topic wire.UUID) Home { return Home(cluster + "/" + topic.String()) }

// ParseHome checks a home that a user has written.
func ParseHome(text string) (Home, error) {
	cluster, topic, _ := strings.Cut(strings.TrimSpace(text), "/")
	id, err := wire.ParseUUID(topic)
	if err != nil || strings.Trim(cluster, ".") == "" {
		return "", fmt.Errorf("allowed is the id of a cluster, a slash and the id of a topic")
	}

	return HomeOf(cluster, id), nil
}

// Cluster returns the id of the cluster.
func (h Home) Cluster() string { return path.Dir(string(h)) }

// Topic returns the id of the topic.
func (h Home) Topic() wire.UUID {
	id, _ := wire.ParseUUID(path.Base(string(h))) // a malformed home has the zero id, like no topic
	return id
}

// Objects returns the prefix of a partition's records, indexes and pages.
func (h Home) Objects(partition int32) string { return fmt.Sprintf("%s/%d/", h, partition) }

// Manifests returns the prefix of a partition's manifests.
func (h Home) Manifests(partition int32) string {
	return fmt.Sprintf("%s%d/", h.AllManifests(), partition)
}

// Has reports whether an object belongs to a partition in this home.
func (h Home) Has(partition int32, key string) bool {
	return strings.HasPrefix(key, h.Objects(partition)) || strings.HasPrefix(key, h.Manifests(partition))
}

// AllManifests returns the prefix of the manifests of all partitions.
func (h Home) AllManifests() string { return ManifestsOf(h.Cluster()) + path.Base(string(h)) + "/" }

// ManifestsOf returns the prefix of all manifests of a cluster. They are apart from the records, so listing them is cheap.
func ManifestsOf(cluster string) string { return cluster + "/manifests/" }

// SnapshotsOf returns the prefix of all snapshots of a cluster.
func SnapshotsOf(cluster string) string { return cluster + "/snapshots/" }

// The extensions of the objects.
const (
	LogExtension      = ".log"
	MetaExtension     = ".meta"
	PageExtension     = ".page"
	ManifestExtension = ".manifest"
)

// Name is the last part of an object's key, without its extension. The objects of one attempt to commit share it.
type Name struct {
	// Sequence is above the sequence of the manifest that the attempt began with.
	Sequence int64
	// LeaderEpoch is the epoch of the leader that wrote the object.
	LeaderEpoch int32
	// End is the offset after the last record.
	End int64
	// Nonce is random, so that no key is ever written twice.
	Nonce uint64
}

// String returns the name. Names sort as Compare orders them.
func (n Name) String() string {
	return fmt.Sprintf("%020d-%010d-%020d-%016x", n.Sequence, n.LeaderEpoch, n.End, n.Nonce)
}

// Compare orders names from the oldest to the newest.
func (n Name) Compare(o Name) int {
	return cmp.Or(
		cmp.Compare(n.Sequence, o.Sequence),
		cmp.Compare(n.LeaderEpoch, o.LeaderEpoch),
		cmp.Compare(n.End, o.End),
		cmp.Compare(n.Nonce, o.Nonce),
	)
}

// ParseName returns the name in a key. It reports false for a key that Klamm has not made.
func ParseName(key string) (Name, bool) {
	text := strings.TrimSuffix(path.Base(key), path.Ext(key))

	var n Name
	_, err := fmt.Sscanf(text, "%d-%d-%d-%x", &n.Sequence, &n.LeaderEpoch, &n.End, &n.Nonce)
	return n, err == nil && n.String() == text
}

// ManifestKey is what the key of a manifest says.
type ManifestKey struct {
	Home      Home
	Partition int32
	Name
}

// ParseManifestKey reads the key of a manifest. It reports false for any other key.
func ParseManifestKey(key string) (ManifestKey, bool) {
	parts := strings.Split(key, "/")
	if len(parts) != 5 {
		return ManifestKey{}, false
	}

	partition, _ := strconv.ParseInt(parts[3], 10, 32)
	name, _ := ParseName(key)
	k := ManifestKey{Home: Home(parts[0] + "/" + parts[2]), Partition: int32(partition), Name: name}
	return k, k.String() == key
}

// String returns the key.
func (k ManifestKey) String() string {
	return k.Home.Manifests(k.Partition) + k.Name.String() + ManifestExtension
}
