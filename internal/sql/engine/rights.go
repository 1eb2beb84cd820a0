package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
)

// guard checks what the user may see and do.
type guard struct {
	*attempt

	// topicIDs has the topics whose rights were checked.
	topicIDs map[string][16]byte
	// user is nil until identify has asked.
	user *auth.Identity
	// isWriter is set once the user is known to have the right to write some topic.
	isWriter bool
}

// authorizeCatalog checks that the user may change the catalog at all. Everybody sees it, so that needs the right to write at
// least one topic. Without logins, the brokers decide by the right on the command topic.
func (x *guard) authorizeCatalog() error {
	if x.Identify == nil || x.isWriter {
		return nil
	}

	var err error
	if x.isWriter, err = x.Cluster.MayWriteAnyTopic(x.ctx); err != nil || x.isWriter {
		return err
	}
	return fmt.Errorf("you may not change the streams, tables, views and types that all users share: %w; "+
		"ask for the right to write at least one topic, or query topics by their names", ErrForbidden)
}

// authorizeByName is authorize for a topic that need not exist.
func (x *guard) authorizeByName(topic string, op auth.Operation) error {
	isAllowed, err := x.Cluster.Allows(x.ctx, op, topic)
	if err != nil || isAllowed {
		return err
	}

	return explain(ErrForbidden, op.String(), topic)
}

// authorizeWrite checks that the user may write a topic, which need not exist.
func (x *guard) authorizeWrite(topic string) error {
	if err := x.authorizeByName(topic, auth.Write); err != nil {
		return err
	}

	x.isWriter = true
	return nil
}

// authorizeOwned checks that the user may replace, rename or drop a plain view or a type. It has no topic whose ACLs could
// decide, so it belongs to its creator, and to those who could overwrite its record anyway.
func (x *guard) authorizeOwned(noun, owner string) error {
	user, err := x.identify()
	if !errors.Is(err, ErrUnknownUser) && (err != nil || user.Principal == owner) {
		return err
	}

	commands := catalog.Topic(x.ServiceID)
	err = x.authorizeWrite(commands)
	if errors.Is(err, ErrForbidden) {
		return fmt.Errorf("you may not change %s: %w; ask its creator, or a user who may write topic %s",
			noun, ErrForbidden, commands)
	}

	return err
}

// identify returns who the user is, or zero without logins.
func (x *guard) identify() (auth.Identity, error) {
	if x.Identify == nil {
		return auth.Identity{}, nil
	}

	if x.user != nil {
		return *x.user, nil
	}

	who, err := x.Identify(x.ctx)
	if who.Principal == auth.Anonymous.String() {
		who = auth.Identity{}
	}
	if err == nil {
		x.user = &who
	}
	return who, err
}

// authorize describes a topic, if the user may do an operation on it.
func (x *guard) authorize(topic string, op kmsg.ACLOperation) (Topic, error) {
	t, err := x.Cluster.Topic(x.ctx, topic)
	if errors.Is(err, ErrNoTopic) && x.checkNotOfView(topic) != nil {
		return t, fmt.Errorf("topic %s: %w; drop its materialized view, and create that again", topic, err)
	}
	if errors.Is(err, ErrNoTopic) {
		return t, fmt.Errorf("topic %s: %w; create it with: klamm topic create %[1]s", topic, err)
	}
	if err == nil && !slices.Contains(t.Allowed, op) && !slices.Contains(t.Allowed, kmsg.ACLOperationAll) {
		err = explain(ErrForbidden, strings.ToLower(op.String()), topic)
	}
	if x.topicIDs == nil {
		x.topicIDs = map[string][16]byte{}
	}
	x.topicIDs[topic] = t.ID
	return t, err
}

// checkNotOfView refuses to write to the topic of a materialized view under another name.
func (x *guard) checkNotOfView(topic string) error {
	for _, source := range x.catalog.Sources {
		if source.Materialized && source.Topic == topic {
			return fmt.Errorf("topic %s holds %s, which only its query writes; choose another topic", topic, source.Noun())
		}
	}

	return nil
}

// authorizeChange checks that the user may alter, replace or drop a source, which needs Write on its topic, even if
// that has been deleted.
func (x *guard) authorizeChange(s *plan.Source) error {
	if _, err := x.authorize(s.Topic, kmsg.ACLOperationWrite); !errors.Is(err, ErrNoTopic) {
		return err
	}
	return x.authorizeWrite(s.Topic)
}

// authorizeViewChange checks that the user may replace, rename or drop a plain view.
func (x *guard) authorizeViewChange(v *catalog.View) error {
	return x.authorizeOwned(v.Noun(), v.Owner)
}
