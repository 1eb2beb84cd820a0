package engine

import (
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/types"
)

// Statuses returns the outcomes of statements by their command ids. A user who may not read the command topic gets only the ones
// about the streams and tables that SHOW would list.
func (s *Session) Statuses(ctx context.Context) (map[string]catalog.Status, error) {
	c, err := s.Store.Read(ctx)
	if err != nil || len(c.Statuses) == 0 {
		return nil, err
	}
	x := s.newExecution(ctx, c)
	if _, err := x.guard.authorize(catalog.Topic(s.ServiceID), kmsg.ACLOperationRead); !errors.Is(err, ErrForbidden) {
		return c.Statuses, err
	}
	if c, err = x.guard.visible(); err != nil {
		return nil, err
	}
	entities := map[string]bool{}
	for name, source := range c.Sources {
		entities[strings.ToLower(string(source.Kind))+"/"+types.Quote(name)] = true
	}
	for name, v := range c.Views {
		entities[entityOf(v.Kind)+"/"+types.Quote(name)] = true
	}
	maps.DeleteFunc(c.Statuses, func(id string, _ catalog.Status) bool { return !entities[id[:max(strings.LastIndexByte(id, '/'), 0)]] })
	return c.Statuses, nil
}
