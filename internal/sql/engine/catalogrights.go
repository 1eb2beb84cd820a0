package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// authorizeCatalog checks that the user may change the catalog at all. Everybody sees it, so that needs the right to write at
// least one topic. Without logins, the brokers decide by the right on the command topic.
func (x *execution) authorizeCatalog() error {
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
func (x *execution) authorizeByName(topic string, op auth.Operation) error {
	isAllowed, err := x.Cluster.Allows(x.ctx, op, topic)
	if err != nil || isAllowed {
		return err
	}

	return explain(ErrForbidden, op.String(), topic)
}

// authorizeWrite checks that the user may write a topic, which need not exist.
func (x *execution) authorizeWrite(topic string) error {
	if err := x.authorizeByName(topic, auth.Write); err != nil {
		return err
	}

	x.isWriter = true
	return nil
}

// authorizeOwned checks that the user may replace, rename or drop a plain view or a type. It has no topic whose ACLs could
// decide, so it belongs to its creator, and to those who could overwrite its record anyway.
func (x *execution) authorizeOwned(noun, owner string) error {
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

// authorizeName checks that the user may give something a name that is free in the catalog. Statements find topics by their names
// too, and find both in any case of letters and after "public.". The new name would take the place of all those in everybody's
// queries, so the user must be allowed to change each of them.
func (x *execution) authorizeName(name string) error {
	if x.Identify == nil {
		return nil
	}

	isSame := func(other string) bool { return unqualified(other) == unqualified(name) }
	topics, err := x.allTopics()
	if err != nil {
		return err
	}

	topics = slices.DeleteFunc(topics, func(topic string) bool { return !isSame(topic) })
	if log := &x.ProcessingLog; log.Stream != "" && isSame(log.Stream) {
		topics = append(topics, log.Topic)
	}
	for _, topic := range topics {
		if err := x.authorizeWrite(topic); err != nil {
			return errShadows(name, "topic "+topic, err)
		}
	}

	for _, other := range x.catalog.Names() {
		if !isSame(other) {
			continue
		}

		if source := x.catalog.Sources[other]; source != nil {
			err = x.authorizeWrite(source.Topic)
		} else {
			err = x.authorizeViewChange(x.catalog.Views[other])
		}
		if err != nil {
			return errShadows(name, x.nounOf(other), err)
		}
	}
	return nil
}

// allTopics returns the topics that the user or the server may describe. The user's queries cannot find the server's, but those
// of others can.
func (x *execution) allTopics() ([]string, error) {
	topics, err := x.Cluster.Topics(x.ctx)
	if err != nil || x.OwnClient == nil {
		return topics, err
	}

	own, err := x.OwnClient(x.ctx)
	if err != nil {
		return nil, err
	}

	others, err := NewCluster(own, nil).Topics(x.ctx)
	return append(topics, others...), err
}

// unqualified returns what all names have in common that a statement can mean by one.
func unqualified(name string) string { return strings.TrimPrefix(strings.ToLower(name), "public.") }

func errShadows(name, noun string, err error) error {
	if !errors.Is(err, ErrForbidden) {
		return err
	}

	return fmt.Errorf("the name %s would take the place of %s in everybody's queries, and you may not write that: %w; "+
		"choose another name", syntax.Spell(name), noun, ErrForbidden)
}
