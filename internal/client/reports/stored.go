package reports

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/config"
)

const (
	// DefaultCommandTopic is the state topic of SQL servers with the default service id.
	DefaultCommandTopic = "_klamm-sql-default_commands"
	// JavaWorkersMark is in the group and the topics of the JVMs that Klamm's workers run. Those workers report on them.
	JavaWorkersMark = "-klamm-java"
)

// Stored is a job as its service has stored it. It is all that is known about a job that nobody reports. Its state is Paused
// or Unknown.
type Stored struct {
	Job
	// Written is when the definition of a query last changed.
	Written time.Time
}

// IsCommandTopic reports whether SQL servers keep their queries in a topic.
func IsCommandTopic(name string) bool {
	return strings.HasPrefix(name, "_klamm-sql-") && strings.HasSuffix(name, "commands")
}

// StoredQueries returns the queries and views of a command topic, sorted by id. Each has exactly one group.
func StoredQueries(ctx context.Context, cl *client.Client, topic string) ([]Stored, error) {
	found := map[string]Stored{}
	err := ReadState(ctx, cl, topic, func(r *kgo.Record) {
		key := string(r.Key)

		var value struct{ Entry storedQuery }
		if strings.HasPrefix(key, "query/") && json.Unmarshal(r.Value, &value) == nil {
			found[key] = Stored{Job: value.Entry.job(), Written: r.Timestamp}
		} else {
			delete(found, key)
		}
	})

	return client.Map(slices.Sorted(maps.Keys(found)), func(key string) Stored { return found[key] }), err
}

// MayHaveConnectors reports whether a topic looks like a config topic, such as connect-configs or docker-connect-configs.
func MayHaveConnectors(t kadm.TopicDetail) bool {
	name := strings.ToLower(t.Topic)
	if strings.Contains(name, JavaWorkersMark) {
		return false
	}
	return len(t.Partitions) == 1 && strings.Contains(name, "connect") && strings.Contains(name, "config")
}

// StoredConnectors returns the connectors of a config topic, sorted by name. The topics that sources write are not known.
func StoredConnectors(ctx context.Context, cl *client.Client, topic string) (all []Stored, err error) {
	uses := map[string]Uses{}
	paused := map[string]bool{}
	err = ReadState(ctx, cl, topic, func(r *kgo.Record) {
		var value struct {
			Properties map[string]string
			State      string
		}
		_ = json.Unmarshal(r.Value, &value) // a tombstone leaves it empty

		if name, ok := strings.CutPrefix(string(r.Key), "connector-"); ok {
			uses[name] = ConnectorUses(name, value.Properties, nil)
			if value.Properties == nil {
				delete(uses, name)
			}
		}
		if name, ok := strings.CutPrefix(string(r.Key), "target-state-"); ok {
			paused[name] = value.State == "PAUSED" // a stopped connector has this state too, for older workers
		}
	})

	for _, name := range slices.Sorted(maps.Keys(uses)) {
		job := Job{Kind: Connector, Name: name, State: Unknown, Uses: uses[name]}
		if paused[name] {
			job.State = Paused
		}
		all = append(all, Stored{Job: job})
	}
	return all, err
}

// ConnectorUses returns the topics and the group of a connector. The references in its configuration must be unresolved, so
// that the result has no secret. written are the topics that a source has used so far.
func ConnectorUses(name string, properties map[string]string, written []string) Uses {
	value := func(key string) string { return strings.TrimSpace(properties[key]) }
	if value("topics") == "" && value("topics.regex") == "" {
		return Uses{Writes: written}
	}

	return Uses{
		Reads:        config.SplitList(value("topics")),
		ReadsPattern: value("topics.regex"),
		Writes:       config.SplitList(value("errors.deadletterqueue.topic.name")),
		Groups:       []string{cmp.Or(value("consumer.override.group.id"), "connect-"+name)},
	}
}

// ReadState passes the committed records of a service's compacted topic to apply, in order within a partition. It gives up
// after five seconds.
func ReadState(ctx context.Context, cl *client.Client, topic string, apply func(*kgo.Record)) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	query := records.Query{Topics: []string{topic}, Range: records.Whole()}
	query.Committed = true
	return records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		apply(r)
		return nil
	})
}

// storedQuery is the part of a query's record in the command topic that says whether it should run, and which topics it uses.
type storedQuery struct {
	ID, Application string
	Paused          bool
	Pool            struct{ Application string }
	Plan            struct {
		Root storedStep
		Sink struct {
			Name, Topic  string
			Materialized bool
		}
	}
}

func (q storedQuery) job() Job {
	sink := q.Plan.Sink
	job := Job{Kind: Query, Name: q.ID, State: Unknown}
	job.Reads = q.Plan.Root.appendTopics(nil)
	job.Writes = []string{sink.Topic}
	job.Groups = []string{cmp.Or(q.Pool.Application, q.Application)}

	if q.Paused {
		job.State = Paused
	}
	if q.Application != "" {
		job.OwnsPrefix = q.Application + "-"
	}
	if sink.Materialized {
		job.Kind = View
		job.View = &ViewState{Name: sink.Name}
		job.Owns = job.Writes
	}
	return job
}

type storedStep struct {
	Source struct{ Topic string }
	Inputs []storedStep
}

func (s storedStep) appendTopics(topics []string) []string {
	if s.Source.Topic != "" {
		topics = append(topics, s.Source.Topic)
	}
	for _, input := range s.Inputs {
		topics = input.appendTopics(topics)
	}
	return topics
}
