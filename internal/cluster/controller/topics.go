package controller

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// MaxTopicName is the length limit of topic names, in bytes.
const MaxTopicName = 249

// ClusterMetadataTopic is the name of the metadata log. No topic can have it.
const ClusterMetadataTopic = "__cluster_metadata"

// ValidateTopicName returns an INVALID_TOPIC_EXCEPTION if a topic cannot have that name. It does not check
// whether the name collides with another one.
func ValidateTopicName(name string) error {
	switch {
	case name == "":
		return code.Errorf(code.InvalidTopicException, "Topic name is invalid: it is empty; give 1 to %d characters.", MaxTopicName)
	case name == "." || name == "..":
		return code.Errorf(code.InvalidTopicException, "Topic name is invalid: '%s' names a directory; choose another.", name)
	case len(name) > MaxTopicName:
		return code.Errorf(code.InvalidTopicException, "Topic name is invalid: it has %d characters; at most %d are allowed: '%s'", len(name), MaxTopicName, name)
	}
	for _, c := range name {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '-' {
			return code.Errorf(code.InvalidTopicException, "Topic name is invalid: '%s' contains %q; allowed are ASCII letters and digits, '.', '_' and '-'.", name, c)
		}
	}
	return nil
}

// createTopics decides on a CreateTopics request. The response is a *wire.CreateTopicsResponse with one result
// for each name. A topic that is refused does not affect the others, which are created in one step.
func createTopics(req *wire.CreateTopicsRequest, by Asker) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		c := &creation{img: img, env: env, quota: env.mutation(img, by, 6), left: env.Defaults.MaxPartitionsPerRequest, folded: map[string]string{}}
		c.teams, c.capacity = newTeamGrowth(img, env), newCapacity(img)
		resp := &wire.CreateTopicsResponse{}
		asked := map[string]int{}
		for i := range req.Topics {
			asked[req.Topics[i].Name]++
		}
		for i := range req.Topics {
			t := &req.Topics[i]
			n := asked[t.Name]
			if n == 0 {
				continue // a duplicate that has its result
			}
			result := wire.CreateTopicsResponseCreatableTopicResult{Name: t.Name, NumPartitions: -1, ReplicationFactor: -1, Configs: []wire.CreateTopicsResponseCreatableTopicConfigs{}}
			var err error
			switch {
			case n > 1:
				asked[t.Name] = 0
				err = code.Errorf(code.InvalidRequest, "Duplicate topic name: '%s' comes %d times in the request; name each topic once.", t.Name, n)
			case t.Name == ClusterMetadataTopic:
				err = code.Errorf(code.InvalidRequest, "Creation of internal topic %s is prohibited; choose another name.", t.Name)
			default:
				err = c.create(t, &result)
			}
			if err != nil {
				result.ErrorCode, result.ErrorMessage = int16(code.Of(err)), code.Message(err)
			}
			resp.Topics = append(resp.Topics, result)
		}
		resp.ThrottleTimeMs = c.quota.wait
		if req.ValidateOnly {
			c.recs = nil
		}
		return c.recs, resp, nil
	}
}

// creation is the state of one CreateTopics decision.
type creation struct {
	img      *metadata.Image
	env      *Env
	recs     []metadata.Record
	quota    *mutation
	teams    *teamGrowth
	capacity *capacity
	left     int // partitions that may still be created
	placer   *placer
	// folded has the names of topics that contain '.' or '_'. The keys have '.' instead of '_'.
	folded   map[string]string
	listed   bool        // folded holds the topics of the image
	restored []wire.UUID // deleted topics

	// lastValues and lastEffective are the argument and the result of the last call of effective.
	lastValues    map[string]string
	lastEffective []wire.CreateTopicsResponseCreatableTopicConfigs
}

func (c *creation) create(t *wire.CreateTopicsRequestCreatableTopic, result *wire.CreateTopicsResponseCreatableTopicResult) error {
	if c.img.Topic(t.Name) != nil {
		return code.Errorf(code.TopicAlreadyExists, "Topic '%s' already exists.", t.Name)
	}
	if err := ValidateTopicName(t.Name); err != nil {
		return err
	}
	if other := c.collides(t.Name); other != "" {
		return code.Errorf(code.InvalidTopicException, "Topic '%s' collides with existing topic '%s': names that differ in '.' and '_' alone give the same metric names; choose another.", t.Name, other)
	}
	if from, ok := Restores(t); ok {
		return c.restore(t, from, result)
	}
	values := map[string]string{}
	for _, k := range t.Configs {
		if k.Value == nil {
			return code.Errorf(code.InvalidConfig, "Null value not supported for topic configs: %s; leave it out for the default.", k.Name)
		}
		if err := c.env.Keys.Validate(config.Topic, k.Name, *k.Value); err != nil {
			return err
		}
		values[k.Name] = *k.Value
	}
	if err := checkKeysAreReleased(c.img, c.env, values); err != nil {
		return err
	}
	if err := addQueueConfigs(values); err != nil {
		return err
	}
	t, err := prepareDelayTopic(c.img, t, values)
	if err != nil {
		return err
	}
	if err := checkMirrorTopic(t.Name, values); err != nil {
		return err
	}
	if err := limitTeamTopic(c.img, c.env, t.Name, nil, values); err != nil {
		return err
	}
	if err := addDedupConfigs(c.img, c.env, nil, values); err != nil {
		return err
	}
	if err := checkNewTieredTopic(c.img, c.env, t.Name, values); err != nil {
		return err
	}
	if err := validateTogether(values); err != nil {
		return err
	}
	id := c.unusedID()
	parts, err := c.partitions(t, id, values)
	if err == nil {
		err = c.capacity.addPartitions(t.Name, parts, func() error {
			return c.teams.add(t.Name, len(parts), int64(len(parts[0].Replicas)), c.quota.take)
		})
	}
	if err != nil {
		return err
	}
	if _, set := values[minInsyncReplicas]; !set && len(parts[0].Replicas) >= safeReplicas && !c.env.choseMinISR(c.img) {
		values[minInsyncReplicas] = safeInsync
	}
	recs := make([]metadata.Record, 0, 1+len(values)+len(parts))
	recs = append(recs, metadata.RestoredTopic(t.Name, id, c.origin(t, values)))
	recs = append(recs, metadata.ConfigRecords(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}, values)...)
	for i := range parts {
		noteWanted(c.img, &parts[i], c.env.wantedByRequest(t))
		recs = append(recs, &parts[i])
	}
	c.left -= len(parts)
	c.created(t.Name, recs)
	result.TopicId = id
	result.NumPartitions, result.ReplicationFactor = int32(len(parts)), int16(len(parts[0].Replicas))
	result.Configs = c.effective(values)
	return nil
}

// origin returns the origin of a new topic, which has one only if it adopts records in the store.
func (c *creation) origin(t *wire.CreateTopicsRequestCreatableTopic, configs map[string]string) metadata.Origin {
	data, _ := t.Tags.Field(tagged.StoredAt)
	if len(data) != 8 || configs[tiering.KeyRestoreFrom] == "" {
		return metadata.Origin{}
	}

	storedAt := max(0, int64(binary.BigEndian.Uint64(data)))
	return metadata.Origin{}.FromStore(storedAt, c.env.Now.UnixMilli())
}

// created adds the records of a topic.
func (c *creation) created(name string, recs []metadata.Record) {
	c.recs = append(c.recs, recs...)
	if folded, has := fold(name); has {
		c.folded[folded] = name
	}
}

// unusedID returns an id for a new topic.
func (c *creation) unusedID() wire.UUID {
	id := c.env.newID()
	for c.img.TopicByID(id) != nil {
		id = c.env.newID()
	}
	return id
}

func (c *creation) partitions(
	t *wire.CreateTopicsRequestCreatableTopic, id wire.UUID, configs map[string]string,
) ([]wire.PartitionRecord, error) {
	tiered := tiering.Enabled(configs)
	if len(t.Assignments) > 0 {
		for _, a := range t.Assignments {
			if err := checkNewlyTiered(c.img, code.InvalidReplicaAssignment, t.Name, a.BrokerIds); tiered && err != nil {
				return nil, err
			}
		}
		return c.assigned(t, id)
	}
	n, factor := t.NumPartitions, t.ReplicationFactor
	switch {
	case factor < -1 || factor == 0:
		return nil, code.Errorf(code.InvalidReplicationFactor, "Replication factor %d of topic '%s' is not possible; give at least 1, or -1 for the default.", factor, t.Name)
	case n < -1 || n == 0:
		return nil, code.Errorf(code.InvalidPartitions, "Number of partitions %d of topic '%s' is not possible; give at least 1, or -1 for the default.", n, t.Name)
	}
	if n == -1 {
		n = c.env.Defaults.NumPartitions
	}
	if int(n) > c.left {
		return nil, tooMany(t.Name, c.env)
	}
	if err := c.capacity.checkCount(t.Name, int(n)); err != nil {
		return nil, err
	}
	if c.placer == nil {
		c.placer = newPlacer(c.img, c.env.Rand)
	}
	if factor == -1 {
		factor = max(c.env.replicationFactor(c.placer.brokers), leastReplicas(c.img, t.Name))
	}
	if !tiered {
		return place(c.img, c.placer, id, 0, int(n), factor)
	}

	p, err := c.placer.forTiered(c.img, t.Name, int(factor))
	if err != nil {
		return nil, err
	}
	return place(c.img, p, id, 0, int(n), factor)
}

func tooMany(topic string, env *Env) error {
	return code.Errorf(code.PolicyViolation, "Topic '%s' would bring the request beyond %d new partitions; split it into several requests.", topic, env.Defaults.MaxPartitionsPerRequest)
}

// place makes n partitions, numbered from first, with replicas that the placer chooses.
func place(img *metadata.Image, p *placer, topic wire.UUID, first, n int, factor int16) ([]wire.PartitionRecord, error) {
	if err := p.check(factor); err != nil {
		return nil, err
	}
	p.begin(img.TopicByID(topic))
	parts := make([]wire.PartitionRecord, n)
	arena := make([]int32, 0, n*int(factor))
	var shared []wire.UUID // the directories of the partition before
	var before []int32
	for i := range parts {
		from := len(arena)
		arena = p.place(arena, factor)
		replicas := arena[from:len(arena):len(arena)]
		if !slices.Equal(before, replicas) {
			before, shared = replicas, directories(img, replicas)
		}
		parts[i] = newPartition(img, topic, int32(first+i), replicas, shared)
	}
	return parts, nil
}

// newPartition makes the record of a partition. Its first active replica leads; if there is none, the ISR is
// empty.
func newPartition(img *metadata.Image, topic wire.UUID, n int32, replicas []int32, dirs []wire.UUID) wire.PartitionRecord {
	r := wire.PartitionRecord{TopicId: topic, PartitionId: n, Replicas: replicas, Directories: dirs, Leader: metadata.NoLeader}
	r.Isr = replicas
	if slices.ContainsFunc(replicas, func(id int32) bool { return !active(img, id) }) {
		r.Isr = slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return !active(img, id) })
	}
	if len(r.Isr) > 0 {
		r.Leader = r.Isr[0]
	}
	return r
}

func active(img *metadata.Image, broker int32) bool {
	b := img.Broker(broker)
	return b != nil && b.Active()
}

// directories returns the log directory of each replica. It is unassigned if the broker has several.
func directories(img *metadata.Image, replicas []int32) []wire.UUID {
	dirs := make([]wire.UUID, len(replicas))
	for i, id := range replicas {
		dirs[i] = newDirectory(img.Broker(id))
	}
	return dirs
}

// newDirectory returns the log directory of a new replica on a broker, which may be nil.
func newDirectory(b *metadata.Broker) wire.UUID {
	switch {
	case b == nil || len(b.Directories) > 1:
		return metadata.UnassignedDirectory
	case len(b.Directories) == 0:
		return metadata.MigratingDirectory
	}
	return b.Directories[0]
}

func (c *creation) assigned(t *wire.CreateTopicsRequestCreatableTopic, id wire.UUID) ([]wire.PartitionRecord, error) {
	switch {
	case t.ReplicationFactor != -1:
		return nil, code.Errorf(code.InvalidRequest, "Topic '%s' has a manual partition assignment, so its replication factor must be -1 and not %d.", t.Name, t.ReplicationFactor)
	case t.NumPartitions != -1:
		return nil, code.Errorf(code.InvalidRequest, "Topic '%s' has a manual partition assignment, so its number of partitions must be -1 and not %d.", t.Name, t.NumPartitions)
	case len(t.Assignments) > c.left:
		return nil, tooMany(t.Name, c.env)
	}
	if err := c.capacity.checkCount(t.Name, len(t.Assignments)); err != nil {
		return nil, err
	}
	sorted := slices.Clone(t.Assignments)
	slices.SortStableFunc(sorted, func(a, b wire.CreateTopicsRequestCreatableReplicaAssignment) int {
		return int(a.PartitionIndex) - int(b.PartitionIndex)
	})
	for i := 1; i < len(sorted); i++ {
		if sorted[i].PartitionIndex == sorted[i-1].PartitionIndex {
			return nil, code.Errorf(code.InvalidReplicaAssignment, "Partition %d of topic '%s' has more than one manual assignment; give one.", sorted[i].PartitionIndex, t.Name)
		}
	}
	parts := make([]wire.PartitionRecord, len(sorted))
	for i, a := range sorted {
		p, err := manual(c.img, c.env, id, a.PartitionIndex, a.BrokerIds, len(sorted[0].BrokerIds))
		if err != nil {
			return nil, err
		}
		parts[i] = p
	}
	for i, a := range sorted {
		if int(a.PartitionIndex) != i {
			return nil, code.Errorf(code.InvalidReplicaAssignment, "Manual assignments of topic '%s' name partition %d where %d is due; number them from 0 without a gap.", t.Name, a.PartitionIndex, i)
		}
	}
	return parts, nil
}

// manual makes a partition on the given brokers, which must be as many as factor.
func manual(img *metadata.Image, env *Env, topic wire.UUID, n int32, brokers []int32, factor int) (wire.PartitionRecord, error) {
	var none wire.PartitionRecord
	if len(brokers) == 0 {
		return none, code.Errorf(code.InvalidReplicaAssignment, "The manual assignment of partition %d names no broker; name at least one.", n)
	}
	for i, id := range brokers {
		if img.Broker(id) == nil {
			return none, code.Errorf(code.InvalidReplicaAssignment, "The manual assignment of partition %d includes broker %d, but no such broker is registered.", n, id)
		}
		if slices.Contains(brokers[:i], id) {
			return none, code.Errorf(code.InvalidReplicaAssignment, "The manual assignment of partition %d includes broker %d more than once.", n, id)
		}
	}
	if len(brokers) != factor {
		return none, code.Errorf(code.InvalidReplicaAssignment, "The manual assignment of partition %d has %d replica(s) while other partitions have %d; give each the same number.", n, len(brokers), factor)
	}
	p := newPartition(img, topic, n, slices.Clone(brokers), directories(img, brokers))
	if len(p.Isr) == 0 {
		return none, code.Errorf(code.InvalidReplicaAssignment, "All brokers of the manual assignment of partition %d are fenced or in controlled shutdown; name one that is alive.", n)
	}
	p.Tags = placedByClient(env, nil)
	return p, nil
}

// collides returns a topic whose name differs from name only in '.' and '_', or "".
func (c *creation) collides(name string) string {
	folded, has := fold(name)
	if !has {
		return ""
	}
	if !c.listed {
		c.listed = true
		for t := range c.img.Topics() {
			if f, has := fold(t.Name); has {
				c.folded[f] = t.Name
			}
		}
	}
	return c.folded[folded]
}

// fold returns name with '.' instead of '_', and whether it contains either.
func fold(name string) (string, bool) {
	if !strings.ContainsAny(name, "._") {
		return name, false
	}
	return strings.ReplaceAll(name, "_", "."), true
}

// effective returns all configs of a topic, with the sources of their values. Consecutive topics with the same values share
// the list, because it is most of the work for a large request, and the controller sends no heartbeats while it decides.
func (c *creation) effective(values map[string]string) []wire.CreateTopicsResponseCreatableTopicConfigs {
	if c.lastEffective != nil && maps.Equal(values, c.lastValues) {
		return c.lastEffective
	}

	layers := c.env.layers(c.img, values)
	keys := c.env.Keys.Keys(config.Topic)
	list := make([]wire.CreateTopicsResponseCreatableTopicConfigs, 0, len(keys))
	for _, k := range keys {
		value, null, source := c.env.Keys.Value(config.Topic, k.Name, layers)
		entry := wire.CreateTopicsResponseCreatableTopicConfigs{Name: k.Name, ConfigSource: int8(source), IsSensitive: k.Secret()}
		if !null && !k.Secret() {
			entry.Value = &value
		}
		list = append(list, entry)
	}

	c.lastValues, c.lastEffective = values, list
	return list
}

// deleteTopics decides on a DeleteTopics request. The response is a *wire.DeleteTopicsResponse. Before version 6 the
// topics are in TopicNames.
func deleteTopics(req *wire.DeleteTopicsRequest, by Asker) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		quota, version := env.mutation(img, by, 5), by.Version
		forGood := ForGood(req)
		_, tells := req.Tags.Field(tagged.Restorable)
		topics := req.Topics
		if version < 6 {
			topics = nil
			for i := range req.TopicNames {
				topics = append(topics, wire.DeleteTopicsRequestDeleteTopicState{Name: &req.TopicNames[i]})
			}
		}
		names, ids := map[string]int{}, map[wire.UUID]int{}
		for _, t := range topics {
			if t.Name != nil {
				names[*t.Name]++
			} else if !t.TopicId.IsZero() {
				ids[t.TopicId]++
			}
		}
		both := map[wire.UUID]bool{} // named by name and by id: true until answered
		for name := range names {
			if topic := img.Topic(name); topic != nil && ids[topic.ID] > 0 {
				both[topic.ID] = true
			}
		}
		var recs []metadata.Record
		var deleted []*metadata.Topic
		resp := &wire.DeleteTopicsResponse{Responses: []wire.DeleteTopicsResponseDeletableTopicResult{}}
		for _, t := range topics {
			result := wire.DeleteTopicsResponseDeletableTopicResult{Name: t.Name, TopicId: t.TopicId}
			var topic *metadata.Topic
			var err error
			switch {
			case !env.Defaults.DeleteTopicEnable && version < 3:
				err = code.Errorf(code.InvalidRequest, "Topic deletion is disabled; set delete.topic.enable=true on the controllers.")
			case !env.Defaults.DeleteTopicEnable && !(forGood && by.Principal == "" && img.DeletedTopic(t.TopicId) != nil): // a broker that is short of space
				err = code.Errorf(code.TopicDeletionDisabled, "Topic deletion is disabled; set delete.topic.enable=true on the controllers.")
			case t.Name != nil && !t.TopicId.IsZero():
				err = code.Errorf(code.InvalidRequest, "Both the name '%s' and the id %s of a topic are given; give one of them.", *t.Name, t.TopicId)
			case t.Name == nil && t.TopicId.IsZero():
				err = code.Errorf(code.InvalidRequest, "Neither name nor id of a topic is given; give one of them.")
			case t.Name != nil && names[*t.Name] == 0, t.Name == nil && ids[t.TopicId] == 0:
				continue // a duplicate that is answered already
			case t.Name != nil && names[*t.Name] > 1:
				names[*t.Name] = 0
				err = code.Errorf(code.InvalidRequest, "Duplicate topic name '%s'; name each topic once.", *t.Name)
			case t.Name == nil && ids[t.TopicId] > 1:
				ids[t.TopicId] = 0
				err = code.Errorf(code.InvalidRequest, "Duplicate topic id %s; name each topic once.", t.TopicId)
			case t.Name != nil:
				if topic = img.Topic(*t.Name); topic == nil {
					err = code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' does not exist.", *t.Name)
				}
			default:
				if old := img.DeletedTopic(t.TopicId); old != nil && forGood {
					result.Name = &old.Name
					recs = append(recs, metadata.ForgetDeleted(old.ID))
					deleted = append(deleted, old.Topic)
					resp.Responses = append(resp.Responses, result)
					continue
				}
				if topic = img.TopicByID(t.TopicId); topic == nil {
					err = code.Errorf(code.UnknownTopicId, "No topic has the id %s.", t.TopicId)
				}
			}
			if topic != nil {
				if unanswered, twice := both[topic.ID]; twice && !unanswered {
					continue
				} else if twice {
					both[topic.ID] = false
					result.Name, result.TopicId = &topic.Name, topic.ID
					err = code.Errorf(code.InvalidRequest, "Topic '%s' is given by its name and by its id %s; name each topic once.", topic.Name, topic.ID)
				}
			}
			if err == nil {
				result.Name, result.TopicId = &topic.Name, topic.ID
				err = quota.take(len(topic.Partitions))
			}
			if err != nil {
				result.ErrorCode, result.ErrorMessage = int16(code.Of(err)), code.Message(err)
			} else {
				deleted = append(deleted, topic)
				r, until := deletionRecord(img, env, topic, by.Principal, forGood)
				if recs = append(recs, r); tells {
					result.Tags = untilTag(until)
				}
			}
			resp.Responses = append(resp.Responses, result)
		}
		if forGood && by.Principal != "" { // a broker that is short of space purges nothing from the store
			recs = append(recs, purgeFromPoints(img, deleted)...)
		}
		resp.ThrottleTimeMs = quota.wait
		return recs, resp, nil
	}
}

// createPartitions decides on a CreatePartitions request. The response is a *wire.CreatePartitionsResponse.
func createPartitions(req *wire.CreatePartitionsRequest, by Asker) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		quota := env.mutation(img, by, 3)
		var recs []metadata.Record
		resp := &wire.CreatePartitionsResponse{Results: []wire.CreatePartitionsResponseCreatePartitionsTopicResult{}}
		asked := map[string]int{}
		for i := range req.Topics {
			asked[req.Topics[i].Name]++
		}
		left := env.Defaults.MaxPartitionsPerRequest
		grown := map[string]int{} // the new numbers of partitions so far
		placer, teams, room := newPlacer(img, env.Rand), newTeamGrowth(img, env), newCapacity(img)
		for i := range req.Topics {
			t := &req.Topics[i]
			n := asked[t.Name]
			if n == 0 {
				continue // a duplicate that is answered already
			}
			var parts []wire.PartitionRecord
			var err error
			if n > 1 {
				asked[t.Name] = 0
				err = code.Errorf(code.InvalidRequest, "Duplicate topic name '%s'; name each topic once.", t.Name)
			} else {
				parts, err = morePartitions(img, env, placer, room, t, left)
			}
			if err == nil {
				err = checkDelayPartitions(img, t.Name, int(t.Count), grown)
			}
			if err == nil {
				err = checkDedupPartitions(img, t.Name)
			}
			if err == nil {
				err = room.addPartitions(t.Name, parts, func() error {
					return teams.add(t.Name, len(parts), int64(len(parts[0].Replicas)), quota.take)
				})
			}
			if err != nil {
				parts = nil
			} else {
				grown[t.Name] = int(t.Count)
			}
			left -= len(parts)
			for i := range parts {
				noteWanted(img, &parts[i], int(img.Topic(t.Name).Partitions[0].Wanted))
				recs = append(recs, &parts[i])
			}
			resp.Results = append(resp.Results, wire.CreatePartitionsResponseCreatePartitionsTopicResult{Name: t.Name, ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err)})
		}
		resp.ThrottleTimeMs = quota.wait
		if req.ValidateOnly {
			recs = nil
		}
		return recs, resp, nil
	}
}

func morePartitions(
	img *metadata.Image, env *Env, p *placer, room *capacity, t *wire.CreatePartitionsRequestCreatePartitionsTopic, left int,
) ([]wire.PartitionRecord, error) {
	topic := img.Topic(t.Name)
	if topic == nil {
		return nil, code.Errorf(code.UnknownTopicOrPartition, "Topic '%s' does not exist.", t.Name)
	}
	have, want := len(topic.Partitions), int(t.Count)
	switch {
	case want == have:
		return nil, code.Errorf(code.InvalidPartitions, "Topic '%s' already has %d partition(s).", t.Name, have)
	case want < have:
		return nil, code.Errorf(code.InvalidPartitions, "Topic '%s' has %d partition(s), so %d would not be an increase; partitions cannot be taken away.", t.Name, have, want)
	case t.Assignments != nil && len(t.Assignments) != want-have:
		return nil, code.Errorf(code.InvalidReplicaAssignment, "Topic '%s' would get %d more partition(s) and %d assignment(s) are given; give one for each new partition.", t.Name, want-have, len(t.Assignments))
	case want-have > left:
		return nil, tooMany(t.Name, env)
	}
	if err := room.checkCount(t.Name, want-have); err != nil {
		return nil, err
	}
	factor := len(topic.Partitions[0].Replicas)
	if t.Assignments == nil {
		p, err := p.forTopic(img, t.Name, factor)
		if err != nil {
			return nil, err
		}
		return place(img, p, topic.ID, have, want-have, int16(factor))
	}
	parts := make([]wire.PartitionRecord, len(t.Assignments))
	for i, a := range t.Assignments {
		err := checkStores(img, t.Name, nil, a.BrokerIds)
		if err != nil {
			return nil, err
		}
		if parts[i], err = manual(img, env, topic.ID, int32(have+i), a.BrokerIds, factor); err != nil {
			return nil, err
		}
	}
	return parts, nil
}
