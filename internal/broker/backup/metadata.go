package backup

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/security/team"
)

// Snapshot returns what a restore needs of the metadata. layers are the broker's.
func Snapshot(image *metadata.Image, keys *config.Set, layers config.Layers) *tiering.ClusterSnapshot {
	s := &tiering.ClusterSnapshot{
		Version:   tiering.Version,
		Deleted:   deletedIDs(image),
		DrillOf:   drillOf(image),
		Retention: retentionOf(keys, layers),
		Settings:  settingsOf(image, keys),
		Quotas:    quotasOf(image),
		Users:     usersOf(image),
	}
	if state := image.Backup(); state.Latest != 0 {
		s.Points = state.Series.String()
	}

	for t := range image.Topics() {
		if copying.IsLocal(t.Name) {
			continue
		}

		s.Topics = append(s.Topics, tiering.Topic{
			Name:              t.Name,
			ID:                storeID(image, t.ID),
			Partitions:        int32(len(t.Partitions)),
			ReplicationFactor: int16(team.Copies(t.Partitions[0])),
			WantedReplicas:    int16(t.Partitions[0].Wanted),
			Configs:           copying.Backup.Apply(image.Config(metadata.TopicResource, t.Name)),
		})
	}
	for a := range image.ACLs() {
		s.ACLs = append(s.ACLs, metadata.StoredACL(a))
	}
	return s
}

// storeID returns the id that a topic has in the store.
func storeID(image *metadata.Image, topic wire.UUID) string {
	return image.Backup().StoreID(topic).String()
}

func deletedIDs(image *metadata.Image) (ids []string) {
	for id := range image.Heirs() {
		ids = append(ids, storeID(image, id))
	}
	for d := range image.DeletedTopics() {
		ids = append(ids, storeID(image, d.ID))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// drillOf returns the clusters that topics were restored from, unless any topic has taken over from them.
func drillOf(image *metadata.Image) []string {
	takenOver := map[string]bool{}
	for t := range image.Topics() {
		configs := image.Config(metadata.TopicResource, t.Name)
		if source, err := tiering.ParseHome(configs[tiering.KeyRestoreFrom]); err == nil {
			takenOver[source.Cluster()] = takenOver[source.Cluster()] || tiering.IsTrue(configs[tiering.KeyTakeOver])
		}
	}

	maps.DeleteFunc(takenOver, func(_ string, taken bool) bool { return taken })
	return slices.Sorted(maps.Keys(takenOver))
}

func retentionOf(keys *config.Set, layers config.Layers) tiering.Retention {
	r := tiering.Retention{
		Ms:      keys.Int64(config.Topic, "retention.ms", layers),
		Bytes:   keys.Int64(config.Topic, "retention.bytes", layers),
		Configs: map[string]string{},
	}

	for _, key := range copying.RetainingKeys() {
		if value, null, _ := keys.Value(config.Topic, key, layers); !null {
			r.Configs[key] = value
		}
	}
	return r
}

func settingsOf(image *metadata.Image, keys *config.Set) (all []tiering.Settings) {
	scopes := map[int8]config.Scope{
		metadata.BrokerResource:        config.Broker,
		metadata.GroupResource:         config.Group,
		metadata.ClientMetricsResource: config.ClientMetrics,
	}

	for resource, values := range image.ConfigResources() {
		scope, ok := scopes[resource.Type]
		if !ok {
			continue
		}

		s := tiering.Settings{Type: resource.Type, Name: resource.Name, Values: map[string]string{}}
		for _, name := range slices.Sorted(maps.Keys(copying.Backup.Apply(values))) {
			key, known := keys.Lookup(scope, name)
			if scope == config.Broker {
				key, known = keys.LookupListener(name)
			}
			if known && !key.Secret() { // an unknown key may be a plugin's password
				s.Values[name] = values[name]
			} else {
				s.Secrets = append(s.Secrets, name)
			}
		}
		all = append(all, s)
	}
	return all
}

func quotasOf(image *metadata.Image) (all []tiering.Quota) {
	for entity, values := range image.Quotas() {
		q := tiering.Quota{Entity: map[string]*string{}, Values: maps.Clone(values)}
		for _, part := range entity {
			q.Entity[part.EntityType] = part.EntityName
		}
		maps.DeleteFunc(q.Values, func(key string, _ float64) bool { return copying.Backup.Drops(key) })
		all = append(all, q)
	}
	return all
}

func usersOf(image *metadata.Image) (all []tiering.User) {
	for r := range image.SCRAM() {
		if len(all) == 0 || all[len(all)-1].Name != r.Name {
			all = append(all, tiering.User{Name: r.Name})
		}

		credential := scram.Credential{
			Salt:       r.Salt,
			StoredKey:  r.StoredKey,
			ServerKey:  r.ServerKey,
			Iterations: int(r.Iterations),
		}
		user := &all[len(all)-1]
		user.Keys = append(user.Keys, scram.Mechanism(r.Mechanism).Text(credential))
	}
	return all
}

// topicIDs returns the ids of all topics in a snapshot, including the deleted ones.
func topicIDs(s *tiering.ClusterSnapshot) map[string]bool {
	ids := make(map[string]bool, len(s.Topics)+len(s.Deleted))
	for _, t := range s.Topics {
		ids[t.ID] = true
	}
	for _, id := range s.Deleted {
		ids[id] = true
	}
	return ids
}

// sameCluster reports whether two snapshots share a topic or a series of points. Their ids are random, whereas
// operators reuse cluster ids.
func sameCluster(a, b *tiering.ClusterSnapshot) bool {
	if a.Points != "" && a.Points == b.Points {
		return true
	}

	ids := topicIDs(a)
	for id := range topicIDs(b) {
		if ids[id] {
			return true
		}
	}
	return false
}
