package journal

import (
	"bytes"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

func TestAnAmendmentOfRelease07ReplacesTheStateOfItsBase(t *testing.T) {
	base := Unit{ID: layout.ID{Topic: "a"}, Point: 10, Segments: []layout.Segment{{}}}
	amendment := base
	base.Aborted = []producer.Aborted{{Producer: 1, Start: 2, Marker: 3}}

	payload, _ := framing.Next(appendAmendment(nil, &amendment))
	name := []byte(base.ID.Dir())
	payload[bytes.Index(payload, name)+len(name)] = replacesBase
	entry := framing.Append(Entry(&base, Bugs{}), frameGone, func(b []byte) []byte { return append(b, payload[1:]...) })

	u, err := ParseEntry(entry)
	if err != nil || len(u.Aborted) > 0 || u.BasePoint != -1 {
		t.Errorf("got %+v, %v", u, err)
	}
}
