package jdbc

import (
	"encoding/json"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// maxSpans limits the length of a trail.
const maxSpans = 12

// trail says where in the server's history a sink has written the records of one partition. It has the oldest span first.
type trail []span

// span stands for the records from an offset up to the next span. A server that has the mark has them all.
type span struct {
	From int64 `json:"from"`
	database.Mark
}

// parseTrail returns the spans before the next offset, because the sink will write the others again. It ignores a note
// that is no trail.
func parseTrail(note string, next int64) (t trail) {
	if json.Unmarshal([]byte(note), &t) != nil {
		return nil
	}
	return slices.DeleteFunc(t, func(s span) bool { return s.From >= next })
}

// note returns the trail as text, with fewer spans if it would be too long.
func (t trail) note() string {
	for t = slices.Clone(t); len(t) > 0; t = t.thinned() {
		if text, _ := json.Marshal(t); len(text) <= connect.MaxNote { // strings and numbers cannot fail
			return string(text)
		}
	}
	return ""
}

func (t trail) add(s span) trail {
	if t = append(t, s); len(t) > maxSpans {
		return t.thinned()
	}
	return t
}

// thinned joins the two spans that are the shortest for their age, so that a short lag repeats few records.
func (t trail) thinned() trail {
	if len(t) == 1 {
		return nil
	}

	newest := t[len(t)-1].From
	cost := func(i int) float64 { return float64(t[i+2].From-t[i].From) / float64(newest-t[i+2].From+1) }

	best := 0
	for i := 1; i+2 < len(t); i++ {
		if cost(i) < cost(best) {
			best = i
		}
	}

	t[best].Mark = t[best+1].Mark
	return slices.Delete(t, best+1, best+2)
}
