package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// checkNewTieredTopic checks the configs of any new topic that concern tiered storage.
func checkNewTieredTopic(img *metadata.Image, env *Env, name string, values map[string]string) error {
	if from := values[tiering.KeyRestoreFrom]; from != "" {
		if err := checkRestoreSource(img, from, values); err != nil {
			return err
		}
		if err := checkSharedSource(img, name, values); err != nil {
			return err
		}
	}
	if !tiering.Enabled(values) {
		return nil
	}

	if err := checkTierSupport(img); err != nil {
		return err
	}

	// The brokers' defaults may have come to contradict the old topic. That has not stopped it, and must not stop its
	// restore.
	if values[tiering.KeyRestoreFrom] != "" {
		return checkTieredPolicy(name, values["cleanup.policy"])
	}
	return checkTieredConfigs(img, env, name, nil, values)
}

// alterTieredTopic checks a change of any topic's configs, and keeps the keys of a restore as they have to be.
func alterTieredTopic(img *metadata.Image, env *Env, name string, old, next map[string]string) error {
	from := old[tiering.KeyRestoreFrom]
	if asked := next[tiering.KeyRestoreFrom]; asked != "" && asked != from {
		return code.Errorf(code.InvalidConfig,
			"Topic '%s' exists, and only a new topic can get %s; restore it under another name.", name, tiering.KeyRestoreFrom)
	}

	switch {
	case tiering.Enabled(old) && !tiering.Enabled(next):
		if !tiering.IsTrue(next[tiering.KeyDeleteOnDisable]) {
			return code.Errorf(code.InvalidConfig,
				"Turning %s off deletes the records of '%s' that only the store has. To do that, set %s=true too. "+
					"To keep them and stop uploading, set %s=true instead.",
				tiering.KeyEnable, name, tiering.KeyDeleteOnDisable, tiering.KeyCopyDisable)
		}

		// Otherwise the topic would be restored again when it is tiered the next time.
		delete(next, tiering.KeyRestoreFrom)
		delete(next, tiering.KeyTakeOver)
		return nil
	case !tiering.Enabled(next):
		return nil
	case !tiering.Enabled(old):
		if err := checkTierSupport(img); err != nil {
			return err
		}
		for _, p := range img.Topic(name).Partitions {
			if err := checkNewlyTiered(img, code.InvalidConfig, name, p.Replicas); err != nil {
				return err
			}
		}
		if hasAbandonedTiers(img, img.Topic(name)) {
			return code.Errorf(code.InvalidConfig,
				"The uploaded records of '%s' are still being deleted; set %s again in a few minutes.", name, tiering.KeyEnable)
		}
	}

	if from != "" {
		next[tiering.KeyRestoreFrom] = from
		if err := checkSharedSource(img, name, next); err != nil {
			return err
		}
	}
	return checkTieredConfigs(img, env, name, old, next)
}

// checkTierSupport returns an error unless every broker is configured for tiered topics.
func checkTierSupport(img *metadata.Image) error {
	for _, b := range img.Brokers() {
		if !b.HasStore() && !b.StoreDiffers() {
			return code.Errorf(code.InvalidConfig,
				"%s=true needs a store, and broker %d has none. Set remote.log.storage.system.enable=true and the "+
					"rsm.config. keys in its file, and restart it.", tiering.KeyEnable, b.ID)
		}
	}
	return nil
}

// checkTieredConfigs checks the configs of a tiered topic against each other, by Kafka's rules. It leaves out those that
// are the same as in old, because a change of the brokers' defaults may have broken the rules since.
func checkTieredConfigs(img *metadata.Image, env *Env, name string, old, values map[string]string) error {
	changed := func(keys ...string) bool {
		return !tiering.Enabled(old) || slices.ContainsFunc(keys, func(key string) bool { return old[key] != values[key] })
	}

	layers := env.layers(img, values)
	if changed("cleanup.policy") {
		if err := checkTieredPolicy(name, env.Keys.String(config.Topic, "cleanup.policy", layers)); err != nil {
			return err
		}
	}

	const sameAsTotal = -2
	for _, key := range []string{"retention.bytes", "retention.ms"} {
		total, local := env.Keys.Int64(config.Topic, key, layers), env.Keys.Int64(config.Topic, "local."+key, layers)
		switch {
		case !changed(key, "local."+key, tiering.KeyCopyDisable):
		case local == sameAsTotal || local == total:
		case total >= 0 && (local < 0 || local > total):
			return code.Errorf(code.InvalidConfig, "local.%s=%d keeps more than %[1]s=%[3]d; make it at most that.",
				key, local, total)
		case tiering.IsTrue(values[tiering.KeyCopyDisable]):
			return code.Errorf(code.InvalidConfig,
				"With %s=true, new records stay on the disks as long as %s says; set local.%[2]s=-2.",
				tiering.KeyCopyDisable, key)
		}
	}
	return nil
}

func checkTieredPolicy(name, policy string) error {
	switch {
	case isGrowing(name):
		return code.Errorf(code.InvalidConfig, "The internal topic '%s' cannot be tiered; leave %s out.", name, tiering.KeyEnable)
	case slices.Contains(config.SplitList(policy), "compact"):
		return code.Errorf(code.InvalidConfig,
			"Topic '%s' cannot be both compacted and tiered; set cleanup.policy=delete, or leave %s out.", name,
			tiering.KeyEnable)
	}
	return nil
}

func checkRestoreSource(img *metadata.Image, from string, values map[string]string) error {
	if !tiering.Enabled(values) {
		return code.Errorf(code.InvalidConfig, "%s needs %s=true; set that too.", tiering.KeyRestoreFrom, tiering.KeyEnable)
	}

	// A cluster may have the id of a lost one. But it deletes the objects of the topics that it knows.
	home, _ := tiering.ParseHome(from)       // the key's check has passed
	id := img.Backup().StoreID(home.Topic()) // which is its own inverse
	known := img.TopicByID(id) != nil || img.DeletedTopic(id) != nil || img.Tier(metadata.PartitionID{Topic: id}) != nil
	if known && home.Cluster() == img.ClusterID() {
		return code.Errorf(code.InvalidConfig,
			"%s=%s names a topic of this cluster. If it was deleted, run klamm topic restore without --from-store.",
			tiering.KeyRestoreFrom, from)
	}
	return nil
}

// checkSharedSource refuses to let a restored topic share its source with another one if either takes it over, because that
// one would delete the other's records.
func checkSharedSource(img *metadata.Image, name string, values map[string]string) error {
	from := values[tiering.KeyRestoreFrom]
	conflicts := func(other map[string]string) bool {
		takenOver := tiering.IsTrue(values[tiering.KeyTakeOver]) || tiering.IsTrue(other[tiering.KeyTakeOver])
		return takenOver && other[tiering.KeyRestoreFrom] == from
	}
	const reason = "reads the objects of %s too, and a topic that takes them over deletes the other's records. "

	for resource, other := range img.ConfigResources() {
		if resource.Type == metadata.TopicResource && resource.Name != name && conflicts(other) {
			return code.Errorf(code.InvalidConfig, "Topic '%s' "+reason+"Leave %s=false while you need both.",
				resource.Name, from, tiering.KeyTakeOver)
		}
	}
	for d := range img.DeletedTopics() {
		if conflicts(d.Configs) {
			return code.Errorf(code.InvalidConfig, "The deleted topic '%s' "+reason+"Undelete it, and use that one; "+
				"or purge it, unless it has %s=true.", d.Name, from, tiering.KeyTakeOver)
		}
	}
	return nil
}

// hasAbandonedTiers reports whether the objects of a partition of the topic are being deleted.
func hasAbandonedTiers(img *metadata.Image, t *metadata.Topic) bool {
	for n := range t.Partitions {
		if tier := img.Tier(metadata.PartitionID{Topic: t.ID, Index: int32(n)}); tier != nil && img.Abandoned(tier) {
			return true
		}
	}
	return false
}
