package offsets

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// CheckNew returns a problem for each group of a new mirror's plan that has offsets in the home already. They count as the
// group's own, although a deleted mirror may have left them. It needs only Definition and Home.
func (m *Mover) CheckNew(ctx context.Context, plan []mirrors.Item) (notes []mirrors.Note) {
	atHome, err := m.list(ctx, m.Home)
	if err != nil {
		return []mirrors.Note{uncheckedNote("", err)}
	}

	topics, types := map[string]*mirrors.Topic{}, map[string]string{}
	for _, item := range plan {
		switch g, exists := atHome[item.Name]; {
		case item.Kind == "topic":
			topics[item.Name] = &mirrors.Topic{}
		case item.Kind == "group" && exists:
			types[item.Name] = g.kind()
		}
	}

	present := read(ctx, m.Home, types, atHome, topics)
	for _, name := range slices.Sorted(maps.Keys(present)) {
		switch p := present[name]; {
		case p.err != nil:
			notes = append(notes, uncheckedNote(name, p.err))
		case len(p.offsets) > 0 && !p.members:
			notes = append(notes, leftAloneNote(name, types[name], p.offsets.topics()))
		}
	}
	return notes
}

func uncheckedNote(name string, err error) mirrors.Note {
	return mirrors.Note{Kind: "group", Name: name, What: "could not look for offsets in the destination: " + failure.Text(err)}
}

// ReturnedNote returns the problem of a group that has moved to the home, and runs in the source again.
func ReturnedNote(g mirrors.GroupDescription) mirrors.Note {
	try := fmt.Sprintf("if it belongs in the source, klamm %s delete %s here; otherwise stop it there, and start it here",
		commandFor(g.Type), humanize.Quote(g.Name))
	return mirrors.Note{Kind: "group", Name: g.Name, What: g.Reason, Try: try, Problem: true}
}

// commandFor returns the command for a type of groups.
func commandFor(kind string) string {
	if kind == typeShare {
		return "share"
	}
	return "group"
}

func leftAloneNote(name, kind string, topics []string) mirrors.Note {
	try := fmt.Sprintf("unless it has run in the destination, klamm %s forget %s %s",
		commandFor(kind), humanize.Quote(name), strings.Join(topics, " "))
	const what = "it has offsets in the destination already, so it counts as moved, and the source's are not copied"
	return mirrors.Note{Kind: "group", Name: name, What: what, Try: try, Problem: true}
}
