package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/syntax"
)

// authorizeName checks that the user may give something a name that is free in the catalog. Statements find topics by their names
// too, and find both in any case of letters and after "public.". The new name would take the place of all those in everybody's
// queries, so the user must be allowed to change each of them.
func (x *namespace) authorizeName(name string) error {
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
		if err := x.guard.authorizeWrite(topic); err != nil {
			return errShadows(name, "topic "+topic, err)
		}
	}

	for _, other := range x.catalog.Names() {
		if !isSame(other) {
			continue
		}

		if source := x.catalog.Sources[other]; source != nil {
			err = x.guard.authorizeWrite(source.Topic)
		} else {
			err = x.guard.authorizeViewChange(x.catalog.Views[other])
		}
		if err != nil {
			return errShadows(name, x.nounOf(other), err)
		}
	}
	return nil
}

// allTopics returns the topics that the user or the server may describe. The user's queries cannot find the server's, but those
// of others can.
func (x *namespace) allTopics() ([]string, error) {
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
