package queues

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
)

// selection is the dead jobs that a user has named, each by its id or its place. Without names, it is all of them.
type selection struct {
	names []string
	// asID and asPlace say for each name whether it has selected a job in that way.
	asID, asPlace map[string]bool
}

func newSelection(names []string) selection {
	s := selection{names: names, asID: map[string]bool{}, asPlace: map[string]bool{}}
	for _, name := range names {
		s.asID[name] = false
		s.asPlace[name] = false
	}

	return s
}

// has reports whether a dead letter is selected, and remembers by which name.
func (s selection) has(letter *kgo.Record) bool {
	if len(s.names) == 0 {
		return true
	}

	place := placeOf(letter)
	_, byPlace := s.asPlace[place]
	if byPlace {
		s.asPlace[place] = true
	}

	id := shares.JobOf(letter).ID
	_, byID := s.asID[id]
	if byID && id != place {
		s.asID[id] = true
	}

	return byPlace || byID
}

// check returns an error if a name has selected no letter so far, or if it is the id of one job and the place of another.
func (s selection) check(queue string) error {
	list := "klamm queue dead " + humanize.Quote(queue) + " -o wide"

	missing := slices.DeleteFunc(slices.Clone(s.names), func(name string) bool { return s.asID[name] || s.asPlace[name] })
	if len(missing) > 0 {
		return &failure.Error{
			Code: failure.CodeNotFound,
			What: fmt.Sprintf("queue %s has no dead job %s", queue, humanize.Some(missing, 3, "and others")),
			Try:  list,
		}
	}

	for _, name := range s.names {
		if s.asID[name] && s.asPlace[name] {
			return &failure.Error{
				Code: failure.CodeUsage,
				What: fmt.Sprintf("%s is the id of one dead job of queue %s, and the place of another", name, queue),
				Try:  "name the first by its place, or the second by its id: " + list,
			}
		}
	}

	return nil
}
