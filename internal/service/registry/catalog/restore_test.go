package catalog

import (
	"fmt"
	"testing"
)

// registerIn registers a new schema in an incarnation of the cluster, and returns its id.
func registerIn(t *testing.T, c *Catalog, incarnation, subject string) int32 {
	t.Helper()
	text := fmt.Sprintf(`{"type":"fixed","name":"f","size":%d}`, c.VersionCount()+1)
	v, records, err := c.Register(t.Context(), subject, Request{Definition: Definition{Text: text}, Incarnation: incarnation})
	if err != nil {
		t.Fatal(err)
	}

	for _, r := range records {
		if err := c.Apply(r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	return v.Schema.ID
}

func TestIDsJumpOnceForEachIncarnation(t *testing.T) {
	c := New(levels[0])
	before := registerIn(t, c, "", "a")

	first := registerIn(t, c, "x", "b")
	if first <= before+minJump {
		t.Errorf("id %d follows %d", first, before)
	}
	if next := registerIn(t, c, "x", "c"); next != first+1 {
		t.Errorf("id %d follows %d in one incarnation", next, first)
	}
	if other := registerIn(t, c, "x", ":.new:a"); other != first {
		t.Errorf("a context that the point lacks begins with id %d, not %d", other, first)
	}
	if later := registerIn(t, c, "y", "d"); later <= first+minJump {
		t.Errorf("after another restore, id %d follows %d", later, first)
	}
}

func TestTwoRestoresOfAnEmptyRegistryGiveOutOtherIDs(t *testing.T) {
	x := registerIn(t, New(levels[0]), "x", "a")
	y := registerIn(t, New(levels[0]), "y", "a")

	if min(x, y) <= minJump || max(x, y)-min(x, y) < jumpStep {
		t.Errorf("the first ids are %d and %d", x, y)
	}
}
