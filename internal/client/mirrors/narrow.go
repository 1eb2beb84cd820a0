package mirrors

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// Narrow leaves only some topics in a description, with their groups, notes and verdict. Without topics, it leaves all.
func (d *Description) Narrow(topics []string) error {
	if len(topics) == 0 {
		return nil
	}

	all := client.Map(d.Topics, func(t TopicDescription) string { return t.Name })
	for _, name := range topics {
		if !slices.Contains(all, name) {
			return failure.Missing("mirrored topic", name, "klamm mirror describe "+d.Name, all)
		}
	}

	wanted := func(name string) bool { return slices.Contains(topics, name) }
	d.Topics = slices.DeleteFunc(d.Topics, func(t TopicDescription) bool { return !wanted(t.Name) })
	d.Groups = slices.DeleteFunc(d.Groups, func(g GroupDescription) bool { return !slices.ContainsFunc(g.Topics, wanted) })
	d.Notes = slices.DeleteFunc(d.Notes, func(n Note) bool {
		switch topic, _, _ := strings.Cut(n.Name, "/"); n.Kind {
		case "topic", "partition":
			return !wanted(topic)
		case "group":
			return !slices.ContainsFunc(d.Groups, func(g GroupDescription) bool { return g.Name == n.Name })
		}
		return false
	})

	d.judgeNarrowed()
	return nil
}
