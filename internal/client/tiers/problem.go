package tiers

import (
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Problem is something about a broker's replica that needs an operator.
type Problem struct {
	tiering.Problem
	Broker int32 `json:"broker"`
}

// Headline describes the problem for people, without the error, which is long.
func (p Problem) Headline() string {
	where := fmt.Sprintf("%s:%d", p.Topic, p.Partition)
	switch p.Kind {
	case tiering.OtherOwner:
		return where + " has another owner in the store"
	case tiering.NotInStore:
		return fmt.Sprintf("broker %d cannot confirm the uploads of %s, and keeps the records on its disk", p.Broker, where)
	case tiering.TakeOverRefused:
		return fmt.Sprintf("%s has %s=true, and refuses to take over", where, tiering.KeyTakeOver)
	case tiering.DisablingStalled:
		return "tiering cannot be turned off in " + where
	}
	return where + " has a problem"
}

// Problems adds the replicas' problems to Usage.Problems.
func (t Topic) Problems(now time.Time) (lines []string) {
	for _, p := range t.Replicas {
		lines = append(lines, p.Headline()+": "+p.Error)
	}
	return append(lines, t.Usage.Problems(now)...)
}

// Find returns the topic's problem of a kind, or nil. t may be nil.
func (t *Topic) Find(kind tiering.ProblemKind) *Problem {
	if t == nil {
		return nil
	}
	if i := slices.IndexFunc(t.Replicas, func(p Problem) bool { return p.Kind == kind }); i >= 0 {
		return &t.Replicas[i]
	}
	return nil
}

// Find returns a problem of the first kind that any topic has, or nil.
func (s *Status) Find(kinds ...tiering.ProblemKind) *Problem {
	for _, kind := range kinds {
		for i := range s.Topics {
			if p := s.Topics[i].Find(kind); p != nil {
				return p
			}
		}
	}
	return nil
}

// addProblems gives each topic the first problem of each kind that a broker reports.
func (s *Status) addProblems() {
	for _, b := range s.Brokers {
		for _, p := range b.problems {
			if t := s.Topic(p.Topic); t != nil && t.Find(p.Kind) == nil {
				t.Replicas = append(t.Replicas, Problem{p, b.ID})
			}
		}
	}
}
