package engine

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// defaultAssertTimeout is how long ASSERT waits without TIMEOUT, and assertInterval how often it looks.
	defaultAssertTimeout = time.Second
	assertInterval       = 200 * time.Millisecond
)

// ErrAssertion is wrapped by the error of an ASSERT that does not hold.
var ErrAssertion = errors.New("the assertion has failed")

func (x *inspector) assert(s *syntax.Assert) (Result, error) {
	l, probe := x.newListing("assert_topic", "assertion"), x.probeTopic
	if l.entity["topicName"] = s.Topic; s.Topic == "" {
		l, probe = x.newListing("assert_schema", "assertion"), x.probeSchema
		l.entity["subject"], l.entity["id"] = orNil(s.Subject), orNil(s.ID)
	}
	for deadline := time.Now().Add(cmp.Or(s.Timeout, defaultAssertTimeout)); ; {
		exists, finding, err := probe(s)
		switch {
		case err != nil:
			return nil, err
		case exists != s.NotExists:
			l.add(finding)
			return l.with("exists", exists)
		case time.Now().After(deadline) || !client.Sleep(x.ctx, assertInterval):
			return nil, fmt.Errorf("%w: %s", ErrAssertion, finding)
		}
	}
}

func orNil[T comparable](v T) any {
	if v == *new(T) {
		return nil
	}
	return v
}

// probeTopic reports whether a topic exists as an assertion describes it, and says what it has found.
func (x *inspector) probeTopic(s *syntax.Assert) (exists bool, finding string, err error) {
	with := plan.ReadWith(s.With, "PARTITIONS", "REPLICAS")
	partitions, replicas := with.Number("PARTITIONS", 1, math.MaxInt32), with.Number("REPLICAS", 1, math.MaxInt16)
	if with.Err != nil {
		return false, "", with.Err
	}
	t, err := x.Cluster.Topic(x.ctx, s.Topic)
	if errors.Is(err, ErrNoTopic) {
		return false, "topic " + s.Topic + " does not exist", nil
	}
	matches := (partitions == 0 || partitions == int64(t.Partitions)) && (replicas == 0 || replicas == int64(t.Replicas))
	return matches || s.NotExists, fmt.Sprintf("topic %s exists with PARTITIONS=%d and REPLICAS=%d", s.Topic, t.Partitions, t.Replicas), err
}

// probeSchema is probeTopic for a schema.
func (x *inspector) probeSchema(s *syntax.Assert) (exists bool, finding string, err error) {
	registry := x.Cluster.Registry()
	if registry == nil {
		return false, "", format.ErrNoRegistry
	}
	what, latest := fmt.Sprint("schema ", s.ID), s.ID
	if s.Subject != "" {
		what = "subject " + s.Subject
		latest, err = registry.Latest(x.ctx, s.Subject)
	} else {
		_, err = registry.Schema(x.ctx, format.HeaderOf(s.ID))
	}
	switch {
	case errors.Is(err, format.ErrNoSchema):
		return false, what + " does not exist", nil
	case err == nil && s.ID != 0 && s.ID != latest:
		return false, fmt.Sprintf("the latest schema of %s has the id %d", what, latest), nil
	}
	return true, what + " exists", err
}
