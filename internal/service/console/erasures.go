package console

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/erasures/copies"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

func erasureRoutes() []route {
	return []route{
		{"GET /topic/erasures", reads, listErasures},
		{"POST /topic/erase/preview", reads, previewErasure}, // a POST, because proxies log the key in a URL
		{"POST /topic/erase", changes, eraseRecords},
	}
}

// erasureBody selects records. The audit log must not get Text, so no field has a name of detailFields.
type erasureBody struct {
	Name string
	// By says what Text is: a key in Format, positions as in 3:1000, or a CEL expression.
	By, Text, Format string
	AllVersions      bool `json:"all_versions"`
	// Fingerprint comes from the preview.
	Fingerprint string
}

// erasurePreview is what an erasure is going to do. For a queue, it includes the delayed and the dead jobs.
type erasurePreview struct {
	Records int `json:"records"`
	Deletes int `json:"deletes"`
	// IsEmpty is false without records too, if backups may have earlier ones.
	IsEmpty     bool            `json:"is_empty"`
	Notes       []string        `json:"notes"`
	Fingerprint string          `json:"fingerprint"`
	First       []erasedExcerpt `json:"first"`
}

type erasedExcerpt struct {
	preview
	Topic string `json:"topic"`
}

func (e *erasurePreview) add(p *erasures.Plan) {
	e.Records += p.Records
	e.Deletes += p.Deletes
	e.IsEmpty = e.IsEmpty && p.IsEmpty()

	e.Notes = append(e.Notes, p.Notes...)
	if p.Unsearched != "" {
		e.Notes = append(e.Notes, p.Unsearched)
	}

	for _, r := range p.Preview {
		shown := preview{
			Partition: r.Partition,
			Offset:    r.Offset,
			Key:       excerptOf(r.Key, rowBytes),
			Value:     excerptOf(r.Value, rowBytes),
		}
		e.First = append(e.First, erasedExcerpt{shown, p.Topic})
	}
}

func listErasures(q *request) (any, error) {
	filter := erasing.Filter{Topics: []string{q.query.Get("name")}}
	all, notes, err := copies.Describe(q.ctx, q.client, filter, q.console.o.SQLURL)
	if len(all) > 0 {
		inTables := q.tableCopies()
		inTables.AddTo(all)
		notes = append(notes, inTables.Notes...)
	}
	return map[string]any{"erasures": all, "notes": notes}, err
}

func previewErasure(q *request) (any, error) {
	var body erasureBody
	plans, err := q.planErasure(&body)
	if err != nil {
		return nil, err
	}

	shown := erasurePreview{IsEmpty: true, Fingerprint: erasures.Fingerprint(plans), First: []erasedExcerpt{}}
	q.tableCopies().NoteIn(plans)
	for _, p := range plans {
		shown.add(p)
	}
	return shown, nil
}

// eraseRecords erases nothing that the preview has not counted.
func eraseRecords(q *request) (any, error) {
	var body erasureBody
	plans, err := q.planErasure(&body)
	if err != nil {
		return nil, err
	}

	if erasures.Fingerprint(plans) != body.Fingerprint {
		f := failure.Invalid("nothing was erased, because the records are no longer those of the preview")
		f.Try = "find the records again"
		return nil, f
	}

	// The search may have used up the request's time, and the erasure should not stop halfway because the browser has gone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(q.ctx), changeTimeout)
	defer cancel()

	request, err := erasures.ApplyAll(ctx, q.client, plans)
	return map[string]string{"request": request}, err
}

// planErasure decodes a request into body, and searches its topic for as long as the browser waits.
func (q *request) planErasure(body *erasureBody) ([]*erasures.Plan, error) {
	if err := q.decode(body); err != nil {
		return nil, err
	}

	selection, err := q.selectionOf(body)
	if err != nil {
		return nil, err
	}
	topic, err := topics.FindOne(q.ctx, q.client, body.Name)
	if err != nil {
		return nil, err
	}
	return erasures.FindAll(q.http.Context(), q.client, topic, selection)
}

func (q *request) selectionOf(body *erasureBody) (s erasures.Selection, err error) {
	s.AllVersions, s.Encoding.Format = body.AllVersions, body.Format
	if registry, err := q.registry(); err == nil {
		s.Encoding.Registry = func() (*subjects.Registry, error) { return registry, nil }
	}

	switch {
	case body.Text == "":
		return s, failure.Invalid("no records are selected; give a key, positions or an expression")
	case body.By == "key":
		s.Keys = []string{body.Text}
	case body.By == "offset":
		for text := range strings.FieldsSeq(strings.ReplaceAll(body.Text, ",", " ")) {
			position, err := erasures.ParsePosition(text)
			if err != nil {
				return s, failure.Invalid("%v", err)
			}
			s.Positions = append(s.Positions, position)
		}
	case body.By == "cel":
		if err := q.chargePattern(body.By, body.Text); err != nil {
			return s, err
		}
		matcher, err := compile(body.By, body.Text)
		if err != nil {
			return s, err
		}
		s.Filter = matcher.MatchDecoded
	default:
		return s, failure.Invalid("by: %q is not key, offset or cel", body.By)
	}
	return s, nil
}
