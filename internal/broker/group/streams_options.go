package group

import (
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// streamsOptions are the configuration of a streams group, besides its timeouts.
type streamsOptions struct {
	timeouts
	initialDelay time.Duration // from the first member to the first assignment
	standbys     int           // copies of each stateful task
	warmups      int           // stateful tasks whose next member restores their state before they move
	tags         []string      // client tags that the copies are spread over
	maxSize      int
}

// Kafka 4.4 has keys for these, but does not list them among its configurations.
const (
	taskOffsetInterval    = time.Minute // how often members report how far their tasks have restored their state
	acceptableRecoveryLag = 10_000      // how many offsets a copy may be behind the task that it replaces
)

// knownStreamsOptions are a group's options under one image of the cluster.
type knownStreamsOptions struct {
	image *metadata.Image
	o     streamsOptions
}

// streamsOptions returns the options of a group, which need not exist yet.
func (r *run) streamsOptions(id string) streamsOptions {
	g := find[*streamsGroup](r.m, id)
	if g != nil && g.known.image == r.env.Image {
		return g.known.o
	}
	o := streamsOptions{timeouts: r.m.o.timeouts(r.env.Image, id, Streams), initialDelay: 3 * time.Second, maxSize: 1<<31 - 1}
	if r.m.o.Value != nil {
		value := func(key string) string { return r.m.o.Value(r.env.Image, id, key) }
		number := func(key string) int {
			n, _ := strconv.Atoi(value(key)) // checked when it was set
			return n
		}
		o.initialDelay = time.Duration(number("streams.initial.rebalance.delay.ms")) * time.Millisecond
		o.standbys = min(number("streams.num.standby.replicas"), number("group.streams.max.standby.replicas"))
		o.warmups = number("klamm.streams.warmup.replicas")
		o.maxSize = number("group.streams.max.size")
		for tag := range strings.SplitSeq(value("streams.rack.aware.assignment.tags"), ",") {
			if tag = strings.TrimSpace(tag); tag != "" {
				o.tags = append(o.tags, tag)
			}
		}
	}
	if g != nil {
		g.known = knownStreamsOptions{r.env.Image, o}
	}
	return o
}

// recorded returns the options that an assignment depends on, as the group's record has
// them.
func (o *streamsOptions) recorded() []wire.StreamsGroupMetadataValueLastAssignmentConfig {
	list := []wire.StreamsGroupMetadataValueLastAssignmentConfig{{KeyField: "num.standby.replicas", Value: strconv.Itoa(o.standbys)}}
	if len(o.tags) > 0 {
		list = append(list, wire.StreamsGroupMetadataValueLastAssignmentConfig{KeyField: "rack.aware.assignment.tags", Value: strings.Join(o.tags, ",")})
	}
	return list
}
