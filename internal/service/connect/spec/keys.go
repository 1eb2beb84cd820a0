package spec

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// DefaultURL is where a worker listens by default.
const DefaultURL = "http://localhost:8083"

// CommonKeys returns the keys that the worker reads from the configuration of every source or every sink.
func CommonKeys(c connect.Connector) []connect.Key {
	keys := []connect.Key{
		{Name: "name", Required: true, Importance: connect.High, Validate: checkName, Doc: "The connector's name, unique in its cluster."},
		{Name: "connector.class", Required: true, Importance: connect.High, Doc: "The connector's class, with or without its package."},
		{Name: "connector.plugin.version", Doc: "Has no effect, because a binary has one version of each connector."},
		{
			Name: "tasks.max", Type: connect.KeyInt, Default: "1", Importance: connect.High, Validate: taskCount,
			Doc: "The most tasks that the connector may run.",
		},
		{
			Name: KeyRuntime, Default: "auto", Values: []string{"auto", store.RuntimeJava, store.RuntimeKlamm},
			Doc: "With java, a Java plugin runs the connector even if Klamm has everything that it needs. With klamm, none does.",
		},
		{Name: "tasks.max.enforce", Type: connect.KeyBoolean, Default: "true", Doc: "Has no effect: tasks.max is always enforced."},
		{Name: "key.converter", Type: connect.KeyClass, Doc: "The format of keys in Kafka. By default, the worker's."},
		{Name: "value.converter", Type: connect.KeyClass, Doc: "The format of values in Kafka. By default, the worker's."},
		{Name: "header.converter", Type: connect.KeyClass, Doc: "The format of headers in Kafka. By default, the worker's."},
		{Name: "transforms", Type: connect.KeyList, Doc: "The aliases of the transforms to apply, in order."},
		{Name: "predicates", Type: connect.KeyList, Doc: "The aliases of the predicates that transforms use."},
		{
			Name: keyUnused, Type: connect.KeyList, Importance: connect.Low,
			Doc: "Keys that have no effect on purpose, or their beginnings, such as transforms.hide for a transform that is not listed.",
		},
		{
			Name: "config.action.reload", Default: "restart", Values: []string{"none", "restart"},
			Doc: "Has no effect: references to config providers are resolved whenever a task starts.",
		},
		{
			Name: "errors.retry.timeout", Type: connect.KeyLong, Default: "0",
			Doc: "After how many milliseconds of an outage the task fails and restarts; 0 and -1 mean never. No record is skipped.",
		},
		{
			Name: "errors.retry.delay.max.ms", Type: connect.KeyLong, Default: "10000", Validate: connect.AtLeast(0),
			Doc: "The longest pause between two attempts during an outage.",
		},
		{
			Name: "errors.tolerance", Default: "none", Values: []string{"none", "all"},
			Doc: "What a bad record does: none stops the task, and all skips the record.",
		},
		{Name: "errors.log.enable", Type: connect.KeyBoolean, Default: "false", Doc: "Log each skipped record's position and error."},
		{Name: "errors.log.include.messages", Type: connect.KeyBoolean, Default: "false", Doc: "Also log its key and value."},
	}
	for _, prefix := range strings.Fields("key.converter value.converter header.converter transforms predicates") {
		keys = append(keys, connect.Key{Name: prefix + ".*"})
	}
	for _, kind := range clientKinds {
		keys = append(keys, connect.Key{Name: kind + ".override.*"})
	}
	if IsSink(c) {
		return slices.Concat(keys, sinkKeys())
	}
	return slices.Concat(keys, sourceKeys())
}

func sourceKeys() []connect.Key {
	return []connect.Key{
		{Name: "topic.creation.groups", Type: connect.KeyList, Doc: "The aliases of the rules for new topics, in order."},
		{Name: "topic.creation.*"},
		{
			Name: "exactly.once.support", Default: "requested", Values: []string{"requested", "required"},
			Doc: "With required, the connector is refused unless it can write exactly once.",
		},
		{
			Name: "transaction.boundary", Default: "poll", Values: []string{"poll", "interval"},
			Doc: "Each poll of a task is one transaction, with either value.",
		},
		{Name: "transaction.boundary.interval.ms", Type: connect.KeyLong, Doc: "Has no effect."},
		{Name: "offsets.storage.topic", Validate: CheckTopic, Doc: "A topic for this connector's offsets. By default, the worker's."},
	}
}

// KeySkipDeleted lets a sink pass over records that were deleted before it read them.
const KeySkipDeleted = "klamm.skip.deleted.records"

func sinkKeys() []connect.Key {
	return []connect.Key{
		{Name: "topics", Type: connect.KeyList, Importance: connect.High, Validate: checkTopics, Doc: "The topics to read."},
		{Name: "topics.regex", Importance: connect.High, Validate: checkPattern, Doc: "A pattern for the whole names of the topics to read."},
		{
			Name: KeySkipDeleted, Type: connect.KeyBoolean, Default: "false",
			Doc: "Continue when records were deleted before the task read them, instead of stopping.",
		},
		{Name: "errors.deadletterqueue.topic.name", Validate: CheckTopic, Doc: "The topic for records that errors.tolerance=all skips."},
		{
			Name: "errors.deadletterqueue.topic.replication.factor", Type: connect.KeyInt, Default: "3", Validate: countOrDefault,
			Doc: "The replication factor of that topic if it has to be created.",
		},
		{
			Name: "errors.deadletterqueue.context.headers.enable", Type: connect.KeyBoolean, Default: "false",
			Doc: "Add headers that begin with __connect.errors. and say where and why the record failed.",
		},
	}
}

// IsSink reports whether a connector is a sink.
func IsSink(c connect.Connector) bool {
	_, ok := c.(connect.Sink)
	return ok
}

// CheckTopic returns an error if a topic cannot have this name.
func CheckTopic(name string) error {
	illegal := func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-')
	}
	if name == "" || name == "." || name == ".." || len(name) > 249 || strings.ContainsFunc(name, illegal) {
		return errors.New("a topic's name has 1 to 249 letters, digits, dots, underscores and dashes")
	}
	return nil
}

// CheckTarget is CheckTopic for a topic that a connector writes. The worker's own right must not let it forge a frontier.
func CheckTarget(name string) error {
	if name == frontier.TopicName {
		return errors.New("only the worker writes the connectors' frontiers; choose another topic")
	}
	return CheckTopic(name)
}

func checkTopics(list string) error {
	for _, name := range config.SplitList(list) {
		if err := CheckTopic(name); err != nil {
			return err
		}
	}
	return nil
}

func checkPattern(pattern string) error {
	_, _, err := config.Pattern(pattern)
	return err
}

func checkName(name string) error {
	if len(name) > 1000 || name == "." || name == ".." || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return errors.New("expected at most 1000 bytes, not only dots, and no control characters")
	}
	return nil
}

func taskCount(value string) error {
	if n, _ := strconv.Atoi(value); n < 1 || n > store.MaxTasks {
		return fmt.Errorf("expected 1 to %d", store.MaxTasks)
	}
	return nil
}

func countOrDefault(value string) error {
	if n, err := strconv.ParseInt(value, 10, 16); err != nil || n < 1 && n != -1 {
		return errors.New("expected 1 to 32767, or -1 for the broker's default")
	}
	return nil
}

// onlyBasicAuth refuses other extensions, because one of them may be what keeps strangers out.
func onlyBasicAuth(classes string) error {
	if !strings.HasSuffix(classes, ".BasicAuthSecurityRestExtension") || strings.Contains(classes, ",") {
		return errors.New("extensions in Java are not supported; use the cluster's logins and ACLs for security")
	}
	return nil
}

// Type returns "source" or "sink".
func Type(c connect.Connector) string {
	if IsSink(c) {
		return "sink"
	}
	return "source"
}
