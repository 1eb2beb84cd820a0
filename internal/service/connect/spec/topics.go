package spec

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// topicGroup is a rule for the topics that a source creates (KIP-158).
type topicGroup struct {
	include, exclude []*regexp.Regexp
	topic            store.Topic
}

// NewTopic returns how a source creates a topic, or false if it leaves that to the broker.
func (c *Connector) NewTopic(name string) (store.Topic, bool) {
	matches := func(re *regexp.Regexp) bool { return re.MatchString(name) }
	for i, g := range c.groups {
		if i == len(c.groups)-1 || slices.ContainsFunc(g.include, matches) && !slices.ContainsFunc(g.exclude, matches) {
			g.topic.Name = name
			return g.topic, true
		}
	}
	return store.Topic{}, false
}

// Topic returns the worker's internal topic of a kind: config, offset or status.
func (w *Worker) Topic(kind string) store.Topic {
	prefix := kind + ".storage."
	t := store.Topic{
		Name:              w.Config.String(prefix + "topic"),
		Partitions:        int32(w.Config.Int(prefix + "partitions")),
		ReplicationFactor: int16(w.Config.Int(prefix + "replication.factor")),
		Configs:           w.Config.Prefixed(prefix),
	}
	if kind == "config" {
		t.Partitions = 1
	}
	for _, key := range []string{"topic", "partitions", "replication.factor", "file.filename"} {
		delete(t.Configs, key)
	}
	return t
}

// parseTopicGroups puts the default group last. The other groups inherit its settings.
func (c *Connector) parseTopicGroups() (problems []*connect.KeyError) {
	const prefix = "topic.creation."
	if len(c.Config.Prefixed(prefix)) == 1 && c.Config.String(prefix+"groups") == "" { // only that key's default
		return nil
	}
	if !c.Worker.Config.Bool("topic.creation.enable") {
		c.Warnings = append(c.Warnings, prefix+"* has no effect, because the worker has topic.creation.enable=false")
		return nil
	}
	aliases := slices.DeleteFunc(c.Config.List(prefix+"groups"), func(alias string) bool { return alias == "default" })
	for _, alias := range append(aliases, "default") {
		own := prefix + alias + "."
		settings := c.Config.Prefixed(prefix + "default.")
		maps.Copy(settings, c.Config.Prefixed(own))
		count := func(key string) int16 {
			value := cmp.Or(settings[key], "-1")
			if err := countOrDefault(value); err != nil {
				problems = append(problems, &connect.KeyError{Key: own + key, Reason: err.Error()})
			}
			delete(settings, key)
			n, _ := strconv.ParseInt(value, 10, 16)
			return int16(n)
		}
		patterns := func(key string) (compiled []*regexp.Regexp) {
			for _, pattern := range c.Config.List(own + key) {
				whole, _, err := config.Pattern(pattern)
				if err != nil {
					problems = append(problems, &connect.KeyError{Key: own + key, Reason: err.Error()})
				}
				compiled = append(compiled, whole)
			}
			delete(settings, key)
			return compiled
		}
		c.groups = append(c.groups, topicGroup{
			include: patterns("include"),
			exclude: patterns("exclude"),
			topic:   store.Topic{Partitions: int32(count("partitions")), ReplicationFactor: count("replication.factor"), Configs: settings},
		})
	}
	return problems
}
