package health

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
)

// notableAge is the age from which a check mentions the cut of a view. That of a captured table is often a few seconds old.
const notableAge = 10 * time.Second

// View is how the query of a materialized view is doing. It has nothing from the view's rows.
type View struct {
	Name string `json:"name"`
	// Building says that it has no rows to read yet.
	Building bool `json:"building"`
	// Lag counts offsets. It is negative if it is unknown.
	Lag        int64 `json:"lag"`
	StateBytes int64 `json:"stateBytes"`
	// RowErrors counts the rows whose expressions fail. The view cannot be read while it has any.
	RowErrors int64 `json:"rowErrors"`
	// AgeMs is for how long its last cut has lacked changes of its inputs, or of their databases.
	AgeMs int64 `json:"ageMs"`
}

// ViewDescription is a plain or materialized view as SHOW VIEWS describes it.
type ViewDescription struct {
	View
	Statement    string `json:"statement"`
	Materialized bool   `json:"materialized"`
	Topic        string `json:"topic"`
	QueryID      string `json:"queryId"`
	State        string `json:"state"`
	// Error is why it has failed, or the error of one row, or empty.
	Error string `json:"error"`
}

// ListViews asks a SQL server for its views.
func ListViews(ctx context.Context, web *http.Client, url string) ([]ViewDescription, error) {
	var answers []struct{ Views []ViewDescription }
	if err := askSQL(ctx, web, url, "SHOW VIEWS;", &answers); err != nil || len(answers) == 0 {
		return nil, err
	}

	return answers[0].Views, nil
}

// Views sums up materialized views. Lag is negative if that of any view is unknown.
type Views struct {
	Count      int   `json:"count"`
	Failed     int   `json:"failed"`
	Building   int   `json:"building"`
	Lag        int64 `json:"lag"`
	StateBytes int64 `json:"stateBytes"`
	RowErrors  int64 `json:"rowErrors"`
	// AgeMs is the age of the oldest cut among the views.
	AgeMs int64 `json:"ageMs"`
}

// ViewsOf sums up the views among some queries, except paused ones. One that several servers report counts once.
func ViewsOf(states []QueryState) (sum Views) {
	seen := map[string]bool{}
	for _, s := range states {
		if s.View == nil || s.State == Paused || seen[s.ID] {
			continue
		}
		seen[s.ID] = true

		sum.Count++
		sum.StateBytes += s.View.StateBytes
		sum.RowErrors += s.View.RowErrors
		sum.AgeMs = max(sum.AgeMs, s.View.AgeMs)

		if sum.Lag < 0 || s.View.Lag < 0 {
			sum.Lag = -1
		} else {
			sum.Lag += s.View.Lag
		}

		if s.State == queryError {
			sum.Failed++
		} else if s.View.Building {
			sum.Building++
		}
	}

	return sum
}

// IsHealthy reports whether no view has failed or has rows with errors.
func (v Views) IsHealthy() bool { return v.Failed == 0 && v.RowErrors == 0 }

// clause returns what follows the detail of the check of queries, or "" if there are no views.
func (v Views) clause() string {
	if v.Count == 0 {
		return ""
	}

	text := fmt.Sprintf("; %s with %s of state", humanize.Count(v.Count, "materialized view"), humanize.Bytes(v.StateBytes))
	if v.Lag >= 0 {
		text += fmt.Sprintf(" and lag %d", v.Lag)
	}
	if age := (time.Duration(v.AgeMs) * time.Millisecond).Truncate(time.Second); age >= notableAge {
		text += fmt.Sprintf(", the oldest cut %s old", age)
	}
	if v.Building > 0 {
		text += fmt.Sprintf(", %d still building", v.Building)
	}
	return text
}
