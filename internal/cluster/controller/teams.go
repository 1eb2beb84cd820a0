package controller

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/security/team"
)

// Keys with which a topic takes space on the disk that the storage limit does not see.
const (
	fileDeleteDelay = "file.delete.delay.ms"
	preallocate     = "preallocate"
)

// checkTeamQuota returns an error if an entity cannot have that value for a key of teams.
func checkTeamQuota(entity []wire.ClientQuotaRecordEntityData, key string, value float64) error {
	if len(entity) != 1 || entity[0].EntityType != quota.User || entity[0].EntityName == nil {
		return code.Errorf(code.InvalidRequest, "The quota %s is for teams, and %s cannot be one; name only a user.", key,
			entityText(entity))
	}

	err := team.CheckName(*entity[0].EntityName)
	if err == nil {
		err = team.CheckValue(key, value)
	}
	if err != nil {
		return code.Errorf(code.InvalidRequest, "For %s, %v.", entityText(entity), err)
	}
	return nil
}

// checkTeamIsWhole returns an error if changes would leave an entity with limits of a team that nothing enforces.
func checkTeamIsWhole(
	entity []wire.ClientQuotaRecordEntityData, old map[string]float64, ops []wire.AlterClientQuotasRequestOpData,
) error {
	next := map[string]float64{}
	maps.Copy(next, old)
	for _, op := range ops {
		next[op.KeyField] = op.Value
		if op.Remove {
			delete(next, op.KeyField)
		}
	}

	if next[team.KeyVersion] > 0 || !slices.ContainsFunc(slices.Collect(maps.Keys(next)), team.IsKey) {
		return nil
	}
	return code.Errorf(code.InvalidRequest, "The limits of a team need %s, which %s would not have; use klamm team to "+
		"create and delete teams.", team.KeyVersion, entityText(entity))
}

// teamGrowth holds the topics and partitions of one request to the limits of their teams, whoever asks.
type teamGrowth struct {
	img        *metadata.Image
	env        *Env
	partitions map[string]int64 // by team, including those that the request has added
	restored   map[string]int64 // the bytes that it has brought back, by team
}

func newTeamGrowth(img *metadata.Image, env *Env) *teamGrowth {
	return &teamGrowth{img: img, env: env, partitions: map[string]int64{}, restored: map[string]int64{}}
}

// add counts n new partitions of a topic, with so many replicas each. If their team may have them, it calls take first, which
// can still refuse them.
func (g *teamGrowth) add(topic string, n int, replicas int64, take func(n int) error) error {
	t, ok := team.Owner(g.img, topic)
	if !ok {
		return take(n)
	}

	has, counted := g.partitions[t.Name]
	if !counted {
		has = t.CountPartitions(g.img)
		g.partitions[t.Name] = has
	}
	if err := t.CheckPartitions(topic, has, int64(n)); err != nil {
		return err
	}
	if err := t.CheckReplicas(topic, replicas); err != nil {
		return err
	}
	if err := take(n); err != nil {
		return err
	}

	g.partitions[t.Name] += int64(n)
	return nil
}

// restore is add for a deleted topic that comes back with a new name and id. Its configuration is not adjusted to the team's
// limits, as that would delete records.
func (g *teamGrowth) restore(topic string, id wire.UUID, old *metadata.DeletedTopic, take func(n int) error) error {
	t, ok := team.Owner(g.img, topic)
	if !ok {
		return take(len(old.Partitions))
	}

	for _, key := range team.RetentionKeys(old.Configs) {
		value := g.env.Keys.String(config.Topic, key, g.env.layers(g.img, old.Configs))
		if err := t.CheckRetention(topic, key, value); err != nil {
			return err
		}
	}

	counted := g.env.Sessions.teams.current(g.img)
	replicas, bytes := t.Replicas, int64(0)
	for n, p := range old.Partitions {
		copies := int64(len(p.Replicas) - len(p.Adding))
		replicas = min(replicas, copies)
		if size, known := counted.sizes[partitionID{old.ID, int32(n)}]; known {
			bytes += size * copies
			counted.sizes[partitionID{id, int32(n)}] = size // until its leader reports
		}
	}
	if !t.Owns(g.img, old.Name) { // otherwise they count already
		bytes += uploadedBytes(g.img, old.Topic)
	}
	if total := counted.of(t, g.img).stored + g.restored[t.Name] + bytes; t.CheckStorage(total) != nil {
		return code.Errorf(code.PolicyViolation, "With topic '%s', team '%s' would store %d bytes, and its storage limit "+
			"is %d (%s). Delete other topics, or ask an operator to raise the limit.",
			topic, t.Name, total, t.Storage, team.KeyStorage)
	}

	if err := g.add(topic, len(old.Partitions), replicas, take); err != nil {
		return err
	}
	g.restored[t.Name] += bytes
	return nil
}

// leastReplicas returns the lowest replication factor that a topic may have, or 0.
func leastReplicas(img *metadata.Image, topic string) int16 {
	t, _ := team.Owner(img, topic)
	return int16(t.Replicas)
}

// checkTeamReplicas returns an error if a move takes a partition below its team's lowest replication factor. One that is below
// it already may still move.
func checkTeamReplicas(img *metadata.Image, topic string, from, to int) error {
	if t, ok := team.Owner(img, topic); ok && to < from {
		return t.CheckReplicas(topic, int64(to))
	}
	return nil
}

// limitTeamTopic holds a topic's own configs to the limits of its team. It refuses values in next that break them, and adds
// values where the defaults would. In a topic that exists, keys that do not change are left alone, even if they break a
// limit that was set later: shortening a retention unasked would delete records.
func limitTeamTopic(img *metadata.Image, env *Env, topic string, old, next map[string]string) error {
	t, ok := team.Owner(img, topic)
	if !ok {
		return nil
	}
	defaults, exists := env.layers(img, nil), img.Topic(topic) != nil

	if value, set := next[fileDeleteDelay]; set && value != old[fileDeleteDelay] && t.Storage > 0 {
		most := env.Keys.Int64(config.Topic, fileDeleteDelay, defaults)
		if ms, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64); ms > most {
			return code.Errorf(code.PolicyViolation, "Topic '%s' with %s=%s keeps deleted records on the disk, and team "+
				"'%s' has a storage limit (%s). Set at most %d.", topic, fileDeleteDelay, value, t.Name, team.KeyStorage, most)
		}
	}

	preallocates := strings.EqualFold(strings.TrimSpace(next[preallocate]), "true")
	if preallocates && next[preallocate] != old[preallocate] && t.Storage > 0 {
		return code.Errorf(code.PolicyViolation, "Topic '%s' with %s=true takes space that it does not fill, and team "+
			"'%s' has a storage limit (%s). Leave it out.", topic, preallocate, t.Name, team.KeyStorage)
	}
	if t.Retention == 0 {
		return nil
	}

	// SQL asks for endless retention in the topics that it trims itself, and its users cannot choose another.
	if !exists && strings.HasPrefix(topic, team.Prefix(t.Name)+"_klamm-sql-") && next[team.RetentionMs] == "-1" {
		next[team.RetentionMs] = strconv.FormatInt(t.Retention, 10)
	}

	for _, key := range team.RetentionKeys(next) {
		was, had := old[key]
		value, set := next[key]
		if exists && had == set && was == value {
			continue
		}
		if !set {
			value = env.Keys.String(config.Topic, key, defaults)
		}

		switch err := t.CheckRetention(topic, key, value); {
		case err != nil && (set || key == team.CleanupPolicy):
			return err
		case err != nil:
			next[key] = strconv.FormatInt(t.Retention, 10)
		case key == team.RetentionMs:
			next[key] = value // a broker's own default, or a later one, may be longer
		}
	}
	return nil
}
