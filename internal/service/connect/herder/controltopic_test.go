package herder

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/store"
)

func TestApachesSinkIsHeldUnlessItsOffsetsAreKnownToContinue(t *testing.T) {
	topic := func(id, history string) store.ControlTopic {
		return store.ControlTopic{Name: "control", ID: id, History: history}
	}
	known, held := topic("a", ""), store.ControlTopic{Name: "control", ID: "a", Problem: "ahead"}
	unknown := tableVerdict{}
	level := tableVerdict{isComplete: true}
	failed := tableVerdict{hasFailed: true}

	for name, c := range map[string]struct {
		before, now store.ControlTopic
		tables      tableVerdict
		want        string
	}{
		"the first start":                   {store.ControlTopic{}, known, unknown, ""},
		"the topic is created":              {topic("", ""), known, unknown, ""},
		"the topic is deleted":              {known, topic("", ""), level, "deleted"},
		"the topic is replaced":             {known, topic("b", ""), level, "deleted"},
		"a broker has lagged":               {held, known, unknown, ""},
		"a restore with unknown tables":     {known, topic("a", "r"), unknown, "restored"},
		"a restore while a catalog is down": {known, topic("a", "r"), failed, "restored"},
		"a restore that no table is past":   {known, topic("b", "r"), level, ""},
		"a restore that a table is past":    {known, topic("a", "r"), tableVerdict{problem: "ahead"}, "ahead"},
		"a hold while a catalog is down":    {held, known, failed, "ahead"},
		"a topic with a new name":           {held, store.ControlTopic{Name: "next"}, failed, ""},
	} {
		got := nextControl(c.before, c.now, c.tables)
		switch {
		case c.want == "" && got != c.now:
			t.Errorf("%s: got %+v, want the present topic", name, got)
		case c.want != "" && (!strings.Contains(got.Problem, c.want) || got.ID != c.before.ID || got.History != c.before.History):
			t.Errorf("%s: got %+v, want the earlier topic and a problem with %q", name, got, c.want)
		}
	}
}
