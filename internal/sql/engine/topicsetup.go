package engine

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// topicSetup creates or checks the topic of a stream or table, and registers its schemas.
type topicSetup struct {
	*attempt
	guard  *guard
	writer *catalogWriter
}

// prepareTopic creates the topic of a source if it is missing, and registers its schemas. A new topic is like another unless the
// statement says otherwise.
func (x *topicSetup) prepareTopic(s *plan.Source, spec plan.TopicSpec, like Topic) error {
	// This may be the first topic that the user writes, and Apache Kafka tells about a missing one only by its name.
	if x.Identify != nil && !x.guard.isWriter {
		_ = x.guard.authorizeWrite(s.Topic)
	}
	if err := x.writer.checkChangeable(); err != nil {
		return err
	}
	if s.Topic == catalog.Topic(x.ServiceID) {
		return fmt.Errorf("topic %s holds the statements of this service; choose another KAFKA_TOPIC", s.Topic)
	}
	t, err := x.Cluster.Topic(x.ctx, s.Topic)
	if errors.Is(err, ErrNoTopic) {
		if spec.Partitions, spec.Replicas = cmp.Or(spec.Partitions, like.Partitions), cmp.Or(spec.Replicas, like.Replicas); spec.Partitions == 0 || s.ReadOnly {
			topics, _ := x.Cluster.Topics(x.ctx) // only for the advice
			advice := strings.ReplaceAll(syntax.Suggest(s.Topic, topics, "to create it, add PARTITIONS=1 to WITH"), "`", "")
			return fmt.Errorf("topic %s does not exist; %s", syntax.Shorten(s.Topic), advice)
		}
		if err = x.Cluster.CreateTopic(x.ctx, s.Topic, spec); err == nil {
			t, err = x.Cluster.Topic(x.ctx, s.Topic)
		}
	} else if err == nil && spec.Partitions != 0 && spec.Partitions != t.Partitions {
		err = fmt.Errorf("topic %s exists with %d partitions instead of %d; remove PARTITIONS, or choose another topic", s.Topic, t.Partitions, spec.Partitions)
	}
	if err != nil {
		return err
	}
	if _, err := x.guard.authorize(s.Topic, kmsg.ACLOperationWrite); err != nil && s.Derived {
		return err
	} else if err != nil || s.ReadOnly {
		return nil // a reader's declaration leaves the registry alone
	}
	return x.registerSchemas(s)
}

// registerSchemas registers what a query writes, and what a declaration says about a topic that has no schema yet.
func (x *topicSetup) registerSchemas(s *plan.Source) error {
	registry := x.Cluster.Registry()
	for _, role := range []plan.Role{plan.KeyRole, plan.ValueRole} {
		o := s.FormatOptions(role, registry)
		if len(o.Columns) == 0 {
			continue
		}
		if s.Derived {
			if err := x.registerResult(s, o); err != nil {
				return err
			}
			continue
		}

		if o.Format.UsesRegistry() && registry != nil {
			if _, err := registry.Latest(x.ctx, o.Subject()); err == nil {
				continue
			}
		}
		if err := format.Prepare(x.ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// registerResult registers the schema of a query's keys or values, in the units that their subject has. If those are not
// the columns' own, the source stores the schema's id, so that all servers write with it.
func (x *topicSetup) registerResult(s *plan.Source, o format.Options) error {
	units, err := o.SubjectUnits(x.ctx)
	if err != nil {
		return &format.SubjectError{Subject: o.Subject(), Err: err}
	}

	if units != nil && len(units.Rescaled) > 0 {
		x.warn(fmt.Sprintf("the decimal type in subject %s cannot hold %s, so the new schema has another scale, which "+
			"readers with the old one misread; CAST to the old type, or choose another KAFKA_TOPIC",
			o.Subject(), columnList(units.Rescaled)))
	}
	if units == nil || !units.Differ {
		return format.Prepare(x.ctx, o)
	}
	if len(units.Truncated) > 0 {
		x.warnAboutMillis(o, units, "drops the microseconds")
	}

	if o.IsKey {
		s.Key, err = o.RegisterWith(x.ctx, units)
	} else {
		s.Value, err = o.RegisterWith(x.ctx, units)
	}
	return err
}

func (x *topicSetup) warnAboutMillis(o format.Options, units *format.SubjectUnits, consequence string) {
	x.warn(fmt.Sprintf("subject %s has milliseconds for %s, so the query keeps that type and %s; to write them, choose "+
		"another KAFKA_TOPIC, or register a schema with microseconds first",
		o.Subject(), columnList(units.Truncated), consequence))
}
