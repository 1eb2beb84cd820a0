package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
)

// What the list shows: how many dead jobs, and how much of the beginning and the end of a value.
const (
	deadJobsShown = 1000
	jobHeadBytes  = 64
	jobTailBytes  = 32
)

type deadJobRow struct {
	ID       string   `json:"id"`
	Place    string   `json:"place"`
	DiedAt   int64    `json:"died_at"`
	Attempts int      `json:"attempts"`
	Reason   string   `json:"reason"`
	Key      *excerpt `json:"key"`
	Value    *excerpt `json:"value"`
	// Tail is the end of a text that is cut, because jobs often differ only there.
	Tail string `json:"tail"`
}

func newDeadJobRow(job queues.DeadJob, key, value []byte) deadJobRow {
	row := deadJobRow{
		ID:       job.ID,
		Place:    job.Place,
		DiedAt:   job.DiedAt,
		Attempts: job.Attempts,
		Reason:   job.Reason,
		Key:      excerptOf(key, jobHeadBytes+jobTailBytes),
		Value:    excerptOf(value, jobHeadBytes+jobTailBytes),
	}

	if row.Value != nil && row.Value.Cut && !row.Value.Hex {
		row.Value = excerptOf(value, jobHeadBytes)
		row.Tail = strings.ToValidUTF8(string(value[len(value)-jobTailBytes:]), "")
	}
	return row
}

// deadJobsVersion names the queue that the places of dead jobs are in. A handler that shows jobs calls it first, so that the
// version is never newer than they are.
func deadJobsVersion(q *request, name string) (string, error) {
	id, err := queues.DeadTopicID(q.ctx, q.client, name)
	return versionOf(id.String()), err
}

func listDeadJobs(q *request) (any, error) {
	name := q.query.Get("name")
	version, err := deadJobsVersion(q, name)
	if err != nil {
		return nil, err
	}
	decoder, err := q.newRecordDecoder()
	if err != nil {
		return nil, err
	}

	o := queues.DeadOptions{Limit: deadJobsShown + 1}
	if q.query.Get("filter") != "" {
		o.Filter = func(job queues.DeadJob, letter *kgo.Record) bool {
			decoded, _ := decoder.decode(letter) // it then has the original bytes, as in the list
			texts := []string{job.Place, job.ID, job.Reason, wholeText(decoded.Key), wholeText(decoded.Value)}
			if row := newDeadJobRow(job, decoded.Key, decoded.Value); row.Tail != "" {
				texts = append(texts, row.Value.Text+" … "+row.Tail) // as the page shows it
			}
			return q.matches(spellings(texts...)...)
		}
	}

	rows := []deadJobRow{}
	err = queues.ReadDead(q.ctx, q.client, name, o, func(job queues.DeadJob, letter *kgo.Record) {
		decoded, _ := decoder.decode(letter) // the notes have a failure of the registry, and the job's view has others
		rows = append(rows, newDeadJobRow(job, decoded.Key, decoded.Value))
	})
	if err != nil {
		return nil, err
	}

	var notes []string
	if len(rows) > deadJobsShown {
		rows = rows[:deadJobsShown]
		notes = append(notes, "these are the first "+humanize.Count(deadJobsShown, "dead job")+"; the filter searches all of them")
	}
	if err := decoder.err(); err != nil {
		notes = append(notes, "jobs with a schema are shown and searched as bytes: "+err.Error())
	}
	slices.SortStableFunc(rows, func(x, y deadJobRow) int { return cmp.Compare(x.DiedAt, y.DiedAt) })

	return struct {
		partialList
		Version string `json:"version"`
	}{partialList{list{rows, len(rows)}, notes}, version}, nil
}

// wholeText returns a key or a value as an excerpt spells it.
func wholeText(data []byte) string {
	if whole := excerptOf(data, 2*len(data)); whole != nil {
		return whole.Text
	}
	return ""
}

// spellings adds to some texts the form that they have in a cell of a table, so that a filter finds what was copied there.
func spellings(texts ...string) []string {
	for _, text := range texts {
		if strings.ContainsAny(text, "\n\t") || strings.Contains(text, "  ") {
			texts = append(texts, inOneLine(strings.NewReplacer("\n", `\n`, "\t", `\t`).Replace(text)))
		}
	}
	return texts
}

func describeDeadJob(q *request) (any, error) {
	name, place := q.query.Get("name"), q.query.Get("place")
	decoder, err := q.newRecordDecoder()
	if err != nil {
		return nil, err
	}

	var found *preview
	o := queues.DeadOptions{Limit: 1, Filter: func(job queues.DeadJob, _ *kgo.Record) bool { return job.Place == place }}
	err = queues.ReadDead(q.ctx, q.client, name, o, func(_ queues.DeadJob, letter *kgo.Record) { found = new(decoder.detail(letter)) })
	if err == nil && found == nil {
		err = failure.NotFound("dead job", place, "klamm queue dead "+humanize.Quote(name))
	}
	return found, err
}

// countDeadJobs is the preview of an action on all dead jobs. The action brings the extent back, and spares later ones.
func countDeadJobs(q *request) (any, error) {
	name := q.query.Get("name")
	version, err := deadJobsVersion(q, name)
	if err != nil {
		return nil, err
	}

	ends := queues.Extent{}
	planned, err := queues.Discard(q.ctx, q.client, name, queues.SettleOptions{All: true, DryRun: true, Extent: ends})

	return struct {
		Count   int64         `json:"count"`
		Extent  queues.Extent `json:"extent"`
		Version string        `json:"version"`
	}{planned.Found, ends, version}, err
}

// readDeadJobs returns the queue and the dead jobs that a request selects: those at some places, or all within an extent.
func readDeadJobs(q *request) (name string, o queues.SettleOptions, err error) {
	var body struct {
		Name, Seen string
		IDs        []string
		All        bool
		Extent     extent
	}
	if err := q.decode(&body); err != nil {
		return "", o, err
	}

	version, err := deadJobsVersion(q, body.Name)
	if err != nil {
		return "", o, err
	}
	if err := checkSeen("queue "+body.Name, body.Seen, version); err != nil {
		return "", o, err
	}

	switch {
	case len(body.IDs) > 0 && !body.All:
		return body.Name, queues.SettleOptions{IDs: body.IDs}, nil
	case len(body.IDs) > 0 || !body.All || body.Extent == nil:
		return "", o, failure.Invalid("the request needs either the places of dead jobs, or all with an extent")
	}

	ends, err := body.Extent.offsets()
	return body.Name, queues.SettleOptions{All: true, Extent: ends}, err
}

func retryDeadJobs(q *request) (any, error) {
	name, o, err := readDeadJobs(q)
	if err != nil {
		return nil, err
	}

	return events(func(ctx context.Context, send sender) error {
		cl, err := q.connectWriter(ctx)
		if err != nil {
			return err
		}
		defer cl.Close()

		done, err := queues.Retry(ctx, cl, name, o)
		if err != nil {
			return err
		}
		return send("done", done)
	}), nil
}

func discardDeadJobs(q *request) (any, error) {
	name, o, err := readDeadJobs(q)
	if err != nil {
		return nil, err
	}

	return events(func(ctx context.Context, send sender) error {
		done, err := queues.Discard(ctx, q.client, name, o)
		if err != nil {
			return err
		}
		return send("done", done)
	}), nil
}
