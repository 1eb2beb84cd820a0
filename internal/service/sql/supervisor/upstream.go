package supervisor

import (
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/streams"
	"strings"
)

// writers are the queries whose results other queries read. A reader's time waits for the slowest task of its writers, because a
// partition of a result mixes the rows of all of them.
type writers struct {
	// apps never run. They only describe the queries.
	apps       []*streams.App
	byRevision map[revision]*streams.App
	// names turns the applications in a message into queries.
	names *strings.Replacer
}

type revision struct {
	application string
	number      int64
}

// updateWriters must see a catalog before its queries start. Paused queries count, because their rows are still to come.
func (s *Supervisor) updateWriters(c *catalog.Catalog) {
	isRead := map[string]bool{}
	for _, q := range c.Queries {
		for _, topic := range InputsOf(q) {
			isRead[topic] = true
		}
	}

	before := s.writers.Load()
	now := &writers{byRevision: map[revision]*streams.App{}}
	var names []string
	for _, q := range c.Queries {
		if !isRead[q.Plan.Sink.Topic] {
			continue
		}

		id := revision{q.Application, q.Revision}
		app, known := before.byRevision[id]
		if !known {
			app, _ = s.describe(q) // its own job reports a plan that cannot run
		}
		now.byRevision[id] = app
		now.apps = append(now.apps, app)

		name := "query " + q.ID
		if q.Paused {
			name = "the paused " + name
		}
		names = append(names, q.Application+",", name+",")
	}

	now.names = strings.NewReplacer(names...)
	s.writers.Store(now)
}

// InputsOf returns the topics that a query reads. It returns nothing for a damaged plan, which must not end the server.
func InputsOf(q *catalog.Query) (topics []string) {
	defer recoverPlan(new(error))

	for _, source := range q.Plan.Sources() {
		topics = append(topics, source.Topic)
	}
	return topics
}

// describe returns an application that never runs, or nil with the reason.
func (s *Supervisor) describe(q *catalog.Query) (_ *streams.App, err error) {
	defer recoverPlan(&err)

	b, err := exec.Persistent(q.Plan, exec.Env{Functions: s.engine.Functions})
	if err != nil {
		return nil, err
	}
	return streams.New(b, streams.Config{ApplicationID: q.Application, Brokers: s.o.Client.Brokers, InMemory: true})
}

// nameQueries returns a message of the job with the ids of queries in place of their applications.
func (j *job) nameQueries(message string) string {
	message = strings.ReplaceAll(message, j.query.Application+",", "this query,")
	if names := j.writers.Load().names; names != nil {
		message = names.Replace(message)
	}
	return message
}

func (s *Supervisor) upstream() []*streams.App { return s.writers.Load().apps }
