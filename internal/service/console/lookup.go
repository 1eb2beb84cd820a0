package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// modeKey is the mode of a search whose text is a key. It selects the key's last committed record in each partition.
const modeKey = "key"

// keySearch is the part of a search that looks a key up.
type keySearch struct {
	text    string
	options keys.EncoderOptions
}

// newKeySearch returns nil unless the parameters ask for a key. Keys are typed in the format in which they are shown,
// unless the parameter key_as names another.
func (q *request) newKeySearch() (*keySearch, error) {
	if q.query.Get("mode") != modeKey || q.query.Get("text") == "" {
		return nil, nil
	}

	for _, name := range []string{"range", "cursor", "uncommitted", "live"} {
		if q.query.Get(name) != "" {
			return nil, failure.Invalid("%s cannot be combined with a key, which has only its current value", name)
		}
	}

	k := &keySearch{text: q.query.Get("text")}
	k.options.Format = cmp.Or(q.query.Get("key_as"), q.query.Get("key_format"))
	if registry, err := q.registry(); err == nil {
		k.options.Registry = func() (*subjects.Registry, error) { return registry, nil }
	}
	return k, nil
}

// lookUp returns the records of the search's key, the newest first. A tombstone is among them, because it says when the key
// was deleted.
func (s *search) lookUp(ctx context.Context, cl *client.Client, o keys.Options) ([]*kgo.Record, error) {
	asked, err := keys.Parse(ctx, cl, s.topic, []string{s.key.text}, s.key.options)
	if err != nil {
		return nil, err
	}

	o.Partitions, o.NoSecrets = s.partitions, true
	results, err := keys.Last(ctx, cl, s.topic, asked, o)
	if err != nil {
		return nil, err
	}

	found := results[0]
	switch {
	case len(found.Records) > 1:
		o.Note("the key is in %d partitions, which have no order; the newest timestamp comes first", len(found.Records))
	case len(found.Records) == 1 && len(found.Live()) == 0:
		o.Note("the key is deleted")
	}

	slices.Reverse(found.Records)
	return found.Records, nil
}

// sendKey is sendPage for a key.
func (v *viewer) sendKey(ctx context.Context) error {
	state := progress{Total: records.Total(v.spans)}
	o := keys.Options{Note: state.note}
	o.Progress = func(searched, total int64) {
		state.Searched, state.Total = searched, total
		_ = v.send("progress", state) // ctx ends if the browser has gone
	}

	found, err := v.lookUp(ctx, v.client, o)
	if err != nil {
		return err
	}
	if len(found) > 0 {
		if err := v.send("page", v.show(ctx, found)); err != nil {
			return err
		}
	}

	state.Searched = state.Total
	state.Notes = append(state.Notes, v.notes("shown")...)
	state.Paths = v.paths
	return v.send("done", state)
}
