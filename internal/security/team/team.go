// Package team defines teams: users who own the names that begin with their own and a dot, within limits that count for the
// whole cluster. A team is stored as quotas of its user. Brokers enforce its rates with a [Meter], and the controller divides
// them between the brokers with a [Pool]. The package has no clock, lock or I/O: time is an argument.
package team

import (
	"fmt"
	"iter"
	"math"
	"strings"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// The keys of the quotas that define a team. A limit that is not set does not apply.
const (
	// KeyVersion makes a user a team. Its value is the version of the stored form.
	KeyVersion = "klamm.team.version"
	// KeyProduce and KeyConsume limit the bytes per second of the team's members, on all brokers together.
	KeyProduce = "klamm.team.producer_byte_rate"
	KeyConsume = "klamm.team.consumer_byte_rate"
	// KeyStorage limits the bytes in the team's topics, with all replicas.
	KeyStorage = "klamm.team.storage_bytes"
	// KeyPartitions limits the partitions of the team's topics.
	KeyPartitions = "klamm.team.partitions"
	// KeyRetention is the longest retention of the team's topics, in milliseconds.
	KeyRetention = "klamm.team.max_retention_ms"
	// KeyCompaction is 1 if topics that are only compacted are exempt from the longest retention.
	KeyCompaction = "klamm.team.allow_compaction"
	// KeyReplicas is the lowest replication factor of the team's topics.
	KeyReplicas = "klamm.team.min_replication_factor"
	// KeyFull is no limit. The controller sets it to the bytes in the team's topics when they reach the storage limit, and
	// removes it when there is room. As it is in the metadata, idle and restarted brokers know it too.
	KeyFull = "klamm.team.storage_full"
)

// Version is the version of the stored form that this release writes and enforces.
const Version = 1

// maxName is the length limit of names. It leaves most of a topic's name to the team.
const maxName = 64

// Limits are the limits of a team. Zero means none.
type Limits struct {
	Produce    int64 `json:"produce_byte_rate,omitzero"`
	Consume    int64 `json:"consume_byte_rate,omitzero"`
	Storage    int64 `json:"storage_bytes,omitzero"`
	Partitions int64 `json:"partitions,omitzero"`
	Retention  int64 `json:"max_retention_ms,omitzero"`
	Compaction bool  `json:"allow_compaction,omitzero"`
	Replicas   int64 `json:"min_replication_factor,omitzero"`
}

// LimitsOf reads the quotas of a user.
func LimitsOf(quotas map[string]float64) Limits {
	return Limits{
		Produce:    int64(quotas[KeyProduce]),
		Consume:    int64(quotas[KeyConsume]),
		Storage:    int64(quotas[KeyStorage]),
		Partitions: int64(quotas[KeyPartitions]),
		Retention:  int64(quotas[KeyRetention]),
		Compaction: quotas[KeyCompaction] > 0,
		Replicas:   int64(quotas[KeyReplicas]),
	}
}

// Quotas returns the value of every key of a team with these limits, and 0 for those that are not set.
func (l Limits) Quotas() map[string]float64 {
	quotas := map[string]float64{
		KeyVersion:    Version,
		KeyProduce:    float64(l.Produce),
		KeyConsume:    float64(l.Consume),
		KeyStorage:    float64(l.Storage),
		KeyPartitions: float64(l.Partitions),
		KeyRetention:  float64(l.Retention),
		KeyCompaction: 0,
		KeyReplicas:   float64(l.Replicas),
	}
	if l.Compaction {
		quotas[KeyCompaction] = 1
	}
	return quotas
}

// Rate returns the limit of one direction, in bytes per second.
func (l Limits) Rate(d Direction) float64 {
	if d == Produce {
		return float64(l.Produce)
	}
	return float64(l.Consume)
}

// Direction says whether bytes go to the brokers or come from them.
type Direction int

// The directions. Reports between nodes list them in this order.
const (
	Produce Direction = iota
	Consume
	Directions // how many there are
)

// String returns "produce" or "consume".
func (d Direction) String() string { return [...]string{"produce", "consume"}[d] }

// IsKey reports whether a quota's key is reserved for teams.
func IsKey(key string) bool { return strings.HasPrefix(key, "klamm.team.") }

// CheckValue returns an error if a key of a team is unknown or cannot have the value.
func CheckValue(key string, value float64) error {
	var most float64
	switch key {
	case KeyVersion:
		most = Version
	case KeyCompaction:
		most = 1
	case KeyProduce, KeyConsume, KeyStorage, KeyRetention, KeyFull:
		most = 1 << 53 // quotas are floats, and larger ones lose digits
	case KeyPartitions:
		most = math.MaxInt32
	case KeyReplicas:
		most = math.MaxInt16
	default:
		group, isGroup := strings.CutPrefix(key, groupKeyPrefix)
		if !isGroup {
			return fmt.Errorf("teams have no limit %s in this release", key)
		}
		if err := CheckGroup(group); err != nil {
			return err
		}
		most = 1
	}

	if value < 1 || value > most || value != math.Trunc(value) {
		return fmt.Errorf("%s is %v, and must be a whole number from 1 to %.0f", key, value, most)
	}
	return nil
}

// CheckName returns an error if a team cannot have the name. Names have no dots, so the prefixes of two teams never overlap.
func CheckName(name string) error {
	if outer, _, dotted := strings.Cut(name, "."); dotted {
		return fmt.Errorf("the team name %q has a dot, so its topics would also belong to a team %q; use a hyphen", name, outer)
	}
	if name == "" || len(name) > maxName {
		return fmt.Errorf("the team name %q has %d characters; use 1 to %d", name, len(name), maxName)
	}

	for i, c := range name {
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if !alphanumeric && (i == 0 || c != '-' && c != '_') {
			return fmt.Errorf("the team name %q has the character %q; use ASCII letters and digits, and after the first "+
				"also - and _", name, c)
		}
	}
	return nil
}

// Prefix returns how the names of a team's topics, groups, transactional ids and subjects begin.
func Prefix(name string) string { return name + "." }

// Letters and a dot begin the names of dead letter topics, unless the brokers are told otherwise.
const Letters = "dlq"

// LetterPrefix returns how the names of a team's dead letter topics begin.
func LetterPrefix(name string) string { return Prefix(Letters) + Prefix(name) }

// ownerOf looks up the team that a topic belongs to. A team named like Letters keeps all of its prefix.
func ownerOf[T any](topic string, find func(name string) (T, bool), ownsLetters func(T) bool) (owner T, ok bool) {
	name, rest, dotted := strings.Cut(topic, ".")
	if dotted {
		owner, ok = find(name)
	}
	if ok || name != Letters {
		return owner, ok
	}

	if name, _, dotted := strings.Cut(rest, "."); dotted {
		if named, ok := find(name); ok && ownsLetters(named) {
			return named, true
		}
	}
	return owner, false
}

// LetterOwners returns the names of the users who have the ACL for a team's dead letter topics. Without it, as in an old
// team, those topics are an operator's: the team could not delete them, so they must not count for its limits.
func LetterOwners(image *metadata.Image) map[string]bool {
	owners := map[string]bool{}
	for a := range image.ACLs() {
		name, isUser := strings.CutPrefix(a.Principal, "User:")
		allowsAll := a.PermissionType == metadata.Allow && a.Operation == int8(auth.All)
		onTopics := a.ResourceType == int8(auth.Topic) && a.PatternType == metadata.PrefixedPattern

		if isUser && allowsAll && onTopics && a.ResourceName == LetterPrefix(name) {
			owners[name] = true
		}
	}
	return owners
}

// Team is a team in the metadata.
type Team struct {
	Name string
	Limits
	// Full is the value of KeyFull, or 0.
	Full int64
}

func newTeam(name string, quotas map[string]float64) Team {
	return Team{Name: name, Limits: LimitsOf(quotas), Full: int64(quotas[KeyFull])}
}

// Entity returns the entity that has a team's quotas.
func Entity(name string) []wire.ClientQuotaRecordEntityData {
	return []wire.ClientQuotaRecordEntityData{{EntityType: "user", EntityName: &name}}
}

// Find returns the team with a name.
func Find(image *metadata.Image, name string) (t Team, ok bool) {
	quotas := image.QuotasOf(Entity(name))
	if quotas[KeyVersion] == 0 {
		return Team{}, false
	}
	return newTeam(name, quotas), true
}

// Owner returns the team that a topic belongs to. The topic need not exist.
func Owner(image *metadata.Image, topic string) (t Team, ok bool) {
	find := func(name string) (Team, bool) { return Find(image, name) }
	return ownerOf(topic, find, func(t Team) bool { return LetterOwners(image)[t.Name] })
}

// OwnerAmong is like Owner for the teams that find returns by name. ownsLetters stands in for LetterOwners.
func OwnerAmong(topic string, find func(name string) (Team, bool), ownsLetters func(Team) bool) (t Team, ok bool) {
	return ownerOf(topic, find, ownsLetters)
}

// Owns reports whether a topic belongs to the team. The topic need not exist.
func (t Team) Owns(image *metadata.Image, topic string) bool {
	if !strings.HasPrefix(topic, Prefix(t.Name)) && !strings.HasPrefix(topic, LetterPrefix(t.Name)) {
		return false // without a look at the ACLs
	}

	owner, ok := Owner(image, topic)
	return ok && owner.Name == t.Name
}

// All returns all teams, sorted by name.
func All(image *metadata.Image) (teams []Team) {
	for entity, quotas := range image.Quotas() {
		if quotas[KeyVersion] > 0 && entity[0].EntityName != nil {
			teams = append(teams, newTeam(*entity[0].EntityName, quotas))
		}
	}
	return teams
}

// Topics yields the team's topics, and then its dead letter topics, each sorted by name.
func (t Team) Topics(image *metadata.Image) iter.Seq[*metadata.Topic] {
	return func(yield func(*metadata.Topic) bool) {
		prefixes := []string{Prefix(t.Name)}
		if _, taken := Find(image, Letters); !taken && hasTopicIn(image, LetterPrefix(t.Name)) && LetterOwners(image)[t.Name] {
			prefixes = append(prefixes, LetterPrefix(t.Name))
		}

		for _, prefix := range prefixes {
			for topic := range image.TopicsFrom(prefix) {
				if !strings.HasPrefix(topic.Name, prefix) {
					break
				}
				if !yield(topic) {
					return
				}
			}
		}
	}
}

func hasTopicIn(image *metadata.Image, prefix string) bool {
	for first := range image.TopicsFrom(prefix) {
		return strings.HasPrefix(first.Name, prefix)
	}
	return false
}

// CountPartitions returns how many partitions the team's topics have.
func (t Team) CountPartitions(image *metadata.Image) (n int64) {
	for topic := range t.Topics(image) {
		n += int64(len(topic.Partitions))
	}
	return n
}

// Copies returns a partition's replication factor. During a move, it is the one that the partition will have.
func Copies(p metadata.Partition) int64 { return int64(len(p.Replicas) - len(p.Removing)) }
