// Package tiering has what brokers, the controller and clients share about tiered storage: its keys, the names and formats
// of the objects in the store, and the status that a broker reports. docs/reference/format/tiers.md describes the objects.
package tiering

import "strings"

// StoreFeature is the name by which a broker says in its registration that it has a store. It is never finalized.
const StoreFeature = "klamm.tier.store"

// OtherStoreFeature takes the place of StoreFeature while a broker's store is not the one that the other brokers share.
const OtherStoreFeature = "klamm.tier.store.differs"

// StoreLevel is the level of StoreFeature with which brokers register.
const StoreLevel int16 = 2

// Keys of topics.
const (
	// KeyEnable turns tiered storage on.
	KeyEnable = "remote.storage.enable"
	// KeyCopyDisable stops the uploads, and leaves the uploaded records readable.
	KeyCopyDisable = "remote.log.copy.disable"
	// KeyDeleteOnDisable allows turning KeyEnable off, which deletes the uploaded records.
	KeyDeleteOnDisable = "remote.log.delete.on.disable"
	// KeyUploadInterval is the longest time between two uploads of a partition that has new records.
	KeyUploadInterval = "klamm.remote.upload.interval.ms"
	// KeyRestoreFrom is the Home whose records a new topic begins with.
	KeyRestoreFrom = "klamm.remote.restore.from"
	// KeyTakeOver lets a restored topic delete the objects of the topic that it was restored from.
	KeyTakeOver = "klamm.remote.restore.take.over"
)

// Enabled reports whether a topic's own configuration turns tiered storage on. No broker key does.
func Enabled(configs map[string]string) bool { return IsTrue(configs[KeyEnable]) }

// IsTrue reports whether the value of a boolean key is true, however a client has spelled it.
func IsTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }
