package engine

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// DefaultProcessingLogStream is the name that ksqlDB gives the stream of its processing log.
const DefaultProcessingLogStream = "KSQL_PROCESSING_LOG"

// ProcessingLog is a stream that the server declares. It is not in the command topic, so older servers can share that,
// and a source or a topic with its name hides it. Its topic is created when something first needs it.
type ProcessingLog struct {
	// Stream is its name, or empty if there is none.
	Stream, Topic string
	// CreateTopic acts with the server's login.
	CreateTopic func(context.Context) error
}

func (l *ProcessingLog) isNamed(name syntax.Name) bool {
	return l.Stream != "" && name.Find(1, func(int) string { return l.Stream }) != nil
}

// isListed reports whether the stream exists, and none of some topics hides it.
func (l *ProcessingLog) isListed(topics []string) bool {
	hides := func(topic string) bool { return strings.EqualFold(topic, l.Stream) }
	return l.Stream != "" && !slices.ContainsFunc(topics, hides)
}

func (l *ProcessingLog) source() *plan.Source {
	const (
		detail  = "STRUCT<errorMessage STRING, topic STRING, `PARTITION` INT, `OFFSET` BIGINT>"
		columns = "logger STRING, level STRING, time BIGINT, message STRUCT<type INT, " +
			"deserializationError " + detail + ", recordProcessingError " + detail + ", productionError " + detail + ">"
	)

	source := &plan.Source{Name: l.Stream, Kind: syntax.Stream, Topic: l.Topic, ReadOnly: true}
	source.Key, source.Value = format.Spec{Format: format.Kafka}, format.Spec{Format: format.JSON}
	source.Statement = "CREATE SOURCE STREAM " + syntax.Spell(l.Stream) + " (" + columns + ") " +
		"WITH (KAFKA_TOPIC='" + l.Topic + "', VALUE_FORMAT='JSON');"

	definitions, _ := syntax.ParseColumns(columns) // they are valid
	for _, d := range definitions {
		source.Columns = append(source.Columns, plan.Column{Field: types.Field{Name: d.Name.Value, Type: d.Type}})
	}

	return source
}

// resolveProcessingLog is resolve for the stream of the processing log.
func (x *resolver) resolveProcessingLog() (*plan.Source, int32, error) {
	log := &x.ProcessingLog

	t, err := x.guard.authorize(log.Topic, kmsg.ACLOperationRead)
	switch {
	case !errors.Is(err, ErrNoTopic):
	case !x.keepsRunning:
		x.Cluster = withEmptyTopic{x.Cluster, log.Topic}
		return log.source(), 1, nil
	default:
		// The server creates the topic with its own rights, which a user who may only describe it must not borrow.
		if err := x.guard.authorizeByName(log.Topic, auth.Read); err != nil {
			return nil, 0, err
		}
		if err = log.CreateTopic(x.ctx); err == nil {
			t, err = x.guard.authorize(log.Topic, kmsg.ACLOperationRead)
		}
	}

	return log.source(), t.Partitions, err
}

// keepsRunning reports whether the query of a statement, if it has one, waits for later records.
func keepsRunning(statement syntax.Statement) bool {
	switch s := statement.(type) {
	case *syntax.Select:
		return s.Emit != ""
	case *syntax.CreateView:
		return s.Kind == syntax.MaterializedView
	case *syntax.CreateSource, *syntax.Insert:
		return true
	}

	return false
}

// withEmptyTopic is a cluster in which a missing topic has no records.
type withEmptyTopic struct {
	Cluster
	topic string
}

// Spans implements Cluster.
func (c withEmptyTopic) Spans(ctx context.Context, topic string, b exec.Bounds) ([]records.Span, error) {
	if topic == c.topic {
		return nil, nil
	}
	return c.Cluster.Spans(ctx, topic, b)
}

// Cut implements Cluster.
func (c withEmptyTopic) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	others := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return topic == c.topic })
	if len(others) == 0 {
		return nil, nil
	}
	return c.Cluster.Cut(ctx, others)
}
