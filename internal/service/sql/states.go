package sql

import (
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/sql/catalog"
)

// CommandTopic returns the topic that has the server's streams, tables and queries.
func (s *Service) CommandTopic() string { return catalog.Topic(s.o.Engine.ServiceID) }

// QueryStates returns how the persistent queries are doing on this server, in no order. It does not wait for the cluster.
func (s *Service) QueryStates() (states []health.QueryState) {
	current, _ := s.o.Engine.Store.Current()
	for _, q := range current.Queries {
		state := s.supervisor.StateOf(q)
		query := health.Query{ID: q.ID, State: state.State, Warnings: state.Warnings}
		query.Faults.UnreadableRecords = state.Skipped
		query.Faults.LateRows = state.Late
		query.Faults.DroppedRows = state.Dropped
		query.Faults.FailedExpressions = state.Failed
		if sink := q.Plan.Sink; sink.Materialized {
			query.View = &health.View{
				Name:       sink.Name,
				Building:   state.Building,
				Lag:        state.Lag,
				StateBytes: state.StateBytes,
				RowErrors:  state.RowErrors,
			}
		}
		if q.Paused {
			query.State = health.Paused
		}

		states = append(states, query.Summary())
	}

	return states
}
