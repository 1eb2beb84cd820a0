// Package session has the part of a user's session that needs no engine: what SET and DEFINE change. A client of a SQL
// server keeps it too, because the server forgets it after each request.
package session

import (
	"fmt"
	"maps"
	"strings"

	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// Limits on the variables of a session.
const (
	// MaxVariables limits the number of variables.
	MaxVariables = 1000
	// MaxVariableBytes limits the total size of their names and values.
	MaxVariableBytes = 4 << 20
)

// DefaultDialectHeader marks a request to the REST API whose dialect the user has not chosen. The server's setting then comes
// first, as it does for every other client. A server that does not know the header uses the request's dialect.
const DefaultDialectHeader = "Klamm-Dialect-Is-Default"

// State is what the statements of a session have set.
type State struct {
	// Overrides are from SET, and Variables from DEFINE.
	Overrides settings.Settings
	Variables map[string]string
}

// NewState returns a state without overrides and variables.
func NewState() State {
	return State{Overrides: settings.Settings{}, Variables: map[string]string{}}
}

// Apply carries out SET, UNSET, DEFINE or UNDEFINE, but not ALTER SYSTEM. Its error is a *syntax.Error.
func (s *State) Apply(set *syntax.Set) (*Status, error) {
	name, status := set.Name.Spelling, &Status{}
	switch set.Verb {
	case "SET":
		warning, err := s.Overrides.Set(name, set.Value)
		if err != nil {
			return nil, set.Name.Pos.Errorf("%v", err)
		}
		if status.Message = "Set " + name + "."; warning != "" {
			status.Warnings = []string{warning}
		}
	case "UNSET":
		delete(s.Overrides, settings.Canonical(name))
		status.Message = "Unset " + name + "."
	case "DEFINE":
		if err := s.Define(name, set.Value); err != nil {
			return nil, set.Name.Pos.Errorf("%v", err)
		}
		status.Message = "Defined " + name + "."
	default:
		s.undefine(name)
		status.Message = "Undefined " + name + "."
	}
	return status, nil
}

// Define sets a variable, and replaces one whose name differs only in case.
func (s *State) Define(name, value string) error {
	count, size := 1, len(name)+len(value)
	for known, knownValue := range s.Variables {
		if !strings.EqualFold(known, name) {
			count++
			size += len(known) + len(knownValue)
		}
	}

	if count > MaxVariables || size > MaxVariableBytes {
		return fmt.Errorf("the variable %s exceeds the limit of %d variables with %d MiB together; remove some with UNDEFINE",
			syntax.Shorten(name), MaxVariables, MaxVariableBytes>>20)
	}

	s.undefine(name)
	s.Variables[strings.Clone(name)] = strings.Clone(value) // they may be parts of a long script
	return nil
}

func (s *State) undefine(name string) {
	maps.DeleteFunc(s.Variables, func(known, _ string) bool { return strings.EqualFold(known, name) })
}

// ChangesNothing reports whether a statement is of a kind that changes nothing beyond its session.
func ChangesNothing(statement syntax.Statement) bool {
	switch s := statement.(type) {
	case *syntax.Select, *syntax.Print, *syntax.Show, *syntax.Describe, *syntax.Explain, *syntax.Assert, *syntax.Refresh:
		return true
	case *syntax.Set:
		return s.Verb != "ALTER SYSTEM"
	}

	return false
}
