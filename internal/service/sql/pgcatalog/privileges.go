package pgcatalog

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/types"
)

var errOtherUser = errors.New("only your own privileges are known; leave out the user")

// privilegeFunctions returns the functions that take an optional user, an object, and privileges with commas between
// them. Each reports whether the user has any of those.
func (s *snapshot) privilegeFunctions() (list definitions) {
	add := func(name string, has func(object any, privilege string) (bool, error)) {
		body := func(args []any) (any, error) {
			if len(args) == 3 && args[0] != s.User && args[0] != userOID {
				return nil, errOtherUser
			}

			for privilege := range strings.SplitSeq(args[len(args)-1].(string), ",") {
				if ok, err := has(args[len(args)-2], strings.ToUpper(strings.TrimSpace(privilege))); ok || err != nil {
					return ok, err
				}
			}
			return false, nil
		}

		list.add(name, "object ANY, privileges STRING -> BOOLEAN", body)
		list.add(name, "user ANY, object ANY, privileges STRING -> BOOLEAN", body)
	}

	add("HAS_TABLE_PRIVILEGE", s.hasTablePrivilege)
	add("HAS_ANY_COLUMN_PRIVILEGE", s.hasTablePrivilege)
	add("HAS_SCHEMA_PRIVILEGE", func(_ any, privilege string) (bool, error) { return privilege == "USAGE", nil })
	add("HAS_DATABASE_PRIVILEGE", func(_ any, privilege string) (bool, error) { return privilege == "CONNECT", nil })

	return list
}

// hasTablePrivilege looks at the user's rights on the topics of a relation, which is given by its name or its OID.
func (s *snapshot) hasTablePrivilege(object any, privilege string) (_ bool, err error) {
	if name, isName := object.(string); isName {
		if object, err = s.requireOID(types.ClassObject, name); err != nil {
			return false, err
		}
	}

	oid, _ := object.(int64)
	if small, isInt := object.(int32); isInt {
		oid = int64(small)
	}

	r, err := s.relation(oid)
	operations := map[string]kmsg.ACLOperation{"SELECT": kmsg.ACLOperationRead, "INSERT": kmsg.ACLOperationWrite}
	operation, exists := operations[privilege]
	if r == nil || !exists || r.view != nil && privilege == "INSERT" {
		return false, err
	}

	for _, name := range r.topics {
		topic, err := s.Session.Cluster.Topic(s.ctx, name)
		if errors.Is(err, engine.ErrForbidden) || errors.Is(err, engine.ErrNoTopic) {
			return false, nil
		}
		if !slices.Contains(topic.Allowed, operation) && !slices.Contains(topic.Allowed, kmsg.ACLOperationAll) {
			return false, err
		}
	}

	return true, nil
}
