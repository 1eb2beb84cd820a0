package tables

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connectclient"
)

// Copies knows the tables that may have the erased records of a topic. An erasure changes no table.
type Copies struct {
	tables []herder.TableInfo
	// Notes say what could not be found out.
	Notes []string
}

// FindCopies asks a worker for its tables. w is nil if none is known.
func FindCopies(ctx context.Context, cl *client.Client, w *connectclient.Client) (c Copies) {
	const unknown = "it is unknown which Iceberg tables have a copy: "
	if w == nil {
		if all, err := cl.Admin.ListTopics(ctx); err != nil || slices.ContainsFunc(all.Sorted(), reports.MayHaveConnectors) {
			c.Notes = []string{unknown + "no Connect worker is named; set KLAMM_CONNECT, or use a profile with a worker"}
		}
		return c
	}

	var err error
	if c.tables, err = w.Tables(ctx); err != nil && failure.From(err).Code != failure.CodeNotHere {
		c.Notes = []string{unknown + failure.Text(err)}
	}

	for _, t := range c.tables {
		if t.Unreadable {
			c.Notes = append(c.Notes, "table "+t.Name+" cannot be read, so it is unknown whether it had other topics before")
		}
	}
	return c
}

// AddTo adds the tables to the copies of erasures. They replace their connectors, which also stand for tables of views.
func (c Copies) AddTo(all []erasures.Erasure) {
	for i := range all {
		e := &all[i]
		direct := c.of(e.Topic)

		var copies []erasures.Copy
		for _, other := range e.Copies {
			isIts := func(t herder.TableInfo) bool {
				return other.Kind == erasures.InJob &&
					other.Name == reports.Job{Kind: reports.Connector, Name: t.Connector}.Title()
			}

			switch own := filter(c.tables, isIts); {
			case len(own) == 0:
				copies = append(copies, other)
			case !slices.ContainsFunc(direct, isIts):
				copies = append(copies, client.Map(own, copyIn)...)
			}
		}

		e.Copies = append(append([]erasures.Copy{}, copies...), client.Map(direct, copyIn)...)
	}
}

// NoteIn adds the tables of its topic to the notes of each plan that erases something.
func (c Copies) NoteIn(plans []*erasures.Plan) {
	notes := c.Notes
	for _, p := range plans {
		if p.IsEmpty() {
			continue
		}

		for _, t := range c.of(p.Topic) {
			p.Notes = append(p.Notes, copyIn(t).String())
		}
		p.Notes = append(p.Notes, notes...)
		notes = nil
	}
}

// of includes the tables that do not exist yet, whose tasks may have read the records already.
func (c Copies) of(topic string) []herder.TableInfo {
	return filter(c.tables, func(t herder.TableInfo) bool {
		return slices.Contains(t.Topics, topic) || t.Stored != nil && slices.Contains(t.Stored.Topics, topic)
	})
}

func copyIn(t herder.TableInfo) erasures.Copy {
	rebuild := "klamm table delete " + humanize.Quote(t.Name) +
		" --files and a new table rebuild it from what the topic still has"
	detail := "it keeps the rows that it has copied; " + rebuild
	if t.Stored != nil && len(t.Stored.Key) > 0 {
		detail = "it drops a row at its delete, but its files keep the row until they are rewritten and expire; " + rebuild
	}

	return erasures.Copy{Kind: erasures.InTable, Name: t.Name, Detail: detail}
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !keep(item) })
}
