package backup

import (
	"fmt"
	"path"
	"testing"

	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

func TestVerifyingSaysWhatARestoreLoses(t *testing.T) {
	home, source := tiering.HomeOf("c", wire.UUID{1}), tiering.HomeOf("source", wire.UUID{2})
	extent := func(h tiering.Home, name string, base int64) tiering.Extent {
		key := h.Objects(0) + name
		return tiering.Extent{Object: key + ".log", Meta: key + ".meta", Bytes: 4, Base: base, End: base + 10}
	}
	a, b, c := extent(source, "a", 0), extent(home, "b", 10), extent(home, "c", 20)
	page := tiering.Extent{Object: home.Objects(0) + "p.page", Bytes: 8, End: 20}

	manifest := func(end int64, extents ...tiering.Extent) []byte {
		return tiering.Encode(&tiering.Manifest{
			Version: tiering.Version, Start: 5, End: end, Pages: []tiering.Extent{page}, Extents: extents,
		})
	}
	first := tiering.ManifestKey{Home: home}.String()
	older := tiering.ManifestKey{Home: home, Name: tiering.Name{Sequence: 1}}.String()
	objects := map[string][]byte{
		page.Object: tiering.Encode(&tiering.Page{Version: tiering.Version, Extents: []tiering.Extent{a, b}}),
		older:       manifest(20),
		first:       tiering.Encode(&tiering.Manifest{Version: tiering.Version}),
		tiering.ManifestKey{Home: home, Name: tiering.Name{Sequence: 2}}.String(): manifest(30, c),
	}
	for _, e := range []tiering.Extent{a, b, c} {
		objects[e.Object], objects[e.Meta] = []byte("four"), []byte("{}")
	}

	for _, test := range []struct {
		gone      []string
		cut, want string
	}{
		{want: ""},
		{gone: []string{a.Object}, want: "5 records with 1 from a.log"},
		{gone: []string{b.Meta, b.Object}, want: "10 records with 2 from b.log"},
		{gone: []string{page.Object}, want: "15 records with 1 from p.page"},
		{gone: []string{c.Meta}, want: "10 records with 1 from c.meta, back to 20"},
		{gone: []string{c.Meta, older}, want: "10 records with 1 from c.meta"},
		{cut: c.Object, want: "10 records with 1 from c.log"},
	} {
		store := objectstore.NewMemory()
		for key, data := range objects {
			if key == test.cut {
				data = data[:1]
			}
			if err := put(t.Context(), store, key, data); err != nil {
				t.Fatal(err)
			}
		}
		for _, key := range test.gone {
			if err := store.Delete(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}

		losses, err := (&reader{store: store}).verify(t.Context(), string(home))
		got := ""
		for _, l := range losses {
			got += fmt.Sprintf("%d records with %d from %s", l.Records, l.Objects, path.Base(l.Keys[0]))
			if l.OlderEnd != nil {
				got += fmt.Sprint(", back to ", *l.OlderEnd)
			}
		}
		if got != test.want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, test.want)
		}
	}
}
