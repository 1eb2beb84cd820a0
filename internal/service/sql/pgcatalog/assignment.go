package pgcatalog

import (
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// Assignment is a call of set_config, which takes effect when its query has ended.
type Assignment struct {
	// Name is in lower case. An empty Value means the default.
	Name, Value string
	// IsLocal says that it ends with the transaction.
	IsLocal bool
}

// assignments collects the calls of one query, whose scans may run in parallel.
type assignments struct {
	mu   sync.Mutex // guards list
	list []Assignment
}

// TakeAssignments returns and forgets what the query has asked to set. Call it after Run.
func (q *Query) TakeAssignments() []Assignment {
	list := q.snapshot.assignments.list
	q.snapshot.assignments.list = nil

	return list
}

// setConfig is the code of set_config.
func (a *assignments) setConfig(args []any) (any, error) {
	const maxCalls, maxBytes = 100, 4 << 10

	name, _ := args[0].(string)
	value, _ := args[1].(string)
	if name == "" || len(name)+len(value) > maxBytes {
		return nil, sqlstate.InvalidParameterValue.Errorf("it needs a name, and a value of at most %d bytes", maxBytes)
	}

	name = strings.ToLower(name)
	if name == "timezone" && value != "" {
		zone, err := types.FindSessionZone(value)
		if err != nil {
			return nil, err
		}
		value = zone.Name
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	if len(a.list) == maxCalls {
		return nil, sqlstate.ProgramLimitExceeded.Errorf("a query can call it %d times; use several queries", maxCalls)
	}
	a.list = append(a.list, Assignment{Name: name, Value: value, IsLocal: args[2] == true})
	return value, nil
}
