package search

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/klamm/klamm/internal/data/unavailable"
)

// fields is the source of a document.
type fields map[string]json.RawMessage

// removeGaps removes the fields that change data capture has left out, so that an upsert keeps their stored values.
func (b builder) removeGaps(a *action, source []byte) ([]byte, error) {
	gaps := b.detector.GapsOf(&a.record)
	if _, found := gaps.Find(a.record.Value); !found {
		return source, nil
	}

	var all fields
	if err := json.Unmarshal(source, &all); err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(all))
	if err := gaps.CheckNames(func() []string { return names }); err != nil {
		return nil, err
	}

	for _, name := range names {
		var value any
		_ = json.Unmarshal(all[name], &value) // a number that is too large is no placeholder

		missing := gaps.Has(name, value)
		nested, found := gaps.FindInside(value)
		switch {
		case missing && !b.upsert:
			return nil, unavailable.Error(name, "the document would lose it without write.method=upsert")
		case missing:
			a.gaps = append(a.gaps, name)
			delete(all, name)
		case found:
			return nil, unavailable.Error(name+"."+nested, "only a top-level field can keep its stored value")
		}
	}

	a.available = all
	return json.Marshal(all)
}

// noteLaterActions tells the actions that need to know what the batch does to their documents afterwards.
func noteLaterActions(actions []action) {
	if !slices.ContainsFunc(actions, func(a action) bool { return a.gaps != nil || a.leavesKey }) {
		return
	}

	replaced, written := map[document]bool{}, map[document]bool{}
	for i, a := range slices.Backward(actions) {
		actions[i].replacedLater = replaced[a.document]
		actions[i].leavesKey = a.leavesKey && !written[a.document]

		replaced[a.document] = replaced[a.document] || a.gaps == nil
		written[a.document] = written[a.document] || a.op != opDelete
	}
}

// fillGaps lets the actions of a request create a document whose key has changed, with the values that it had under the old one.
// Only the first of them may delete such a document.
func (t *task) fillGaps(ctx context.Context, actions []action) error {
	if first := &actions[0]; first.leavesKey {
		old, err := t.server.get(ctx, first.document)
		if err != nil {
			return err
		}
		if old != nil {
			t.moves.Keep(&first.record, old)
		}
	}

	for i := range actions {
		a := &actions[i]
		if a.gaps == nil {
			continue
		}
		old, _ := t.moves.OldRow(&a.record)
		if slices.ContainsFunc(a.gaps, func(name string) bool { return old[name] == nil }) {
			continue
		}

		complete := maps.Clone(a.available)
		for _, name := range a.gaps {
			complete[name] = old[name]
		}
		body, err := json.Marshal(map[string]fields{"doc": a.available, "upsert": complete})
		if err != nil {
			return err
		}
		header := a.lines[:slices.Index(a.lines, '\n')+1]
		a.lines = slices.Concat(header, body, []byte{'\n'})
	}
	return nil
}

// missingDocument handles an action that has found no document to keep its unavailable values from.
func (t *task) missingDocument(a action) error {
	// That happens when a batch is repeated after its last change has deleted the document.
	if a.replacedLater {
		t.ledger.Done(a.record)
		return nil
	}
	return t.ledger.Reject(a.record, unavailable.Error(a.gaps[0], "the index "+a.index+" has no document to take it from"))
}

// get returns the source of a document, or nil if it does not exist or the user may not read it.
func (s *server) get(ctx context.Context, d document) (fields, error) {
	resp, err := s.do(ctx, http.MethodGet, "/"+url.PathEscape(d.index)+"/_doc/"+url.PathEscape(d.id), nil)
	if err != nil {
		return nil, err
	}
	if slices.Contains([]int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound}, resp.Status) {
		return nil, nil
	}
	if err := resp.Err(); err != nil {
		return nil, fmt.Errorf("read a document of the index %s: %w", d.index, err)
	}

	var found struct {
		Source fields `json:"_source"`
	}
	if json.Unmarshal(resp.Body, &found) != nil {
		return nil, nil // it is larger than the client reads
	}
	return found.Source, nil
}
