package group

import (
	"testing"

	"github.com/klamm/klamm/internal/kafka/materialize"
)

// The name is the one with which a server that hosts the view by itself has joined its group.
func TestTheOwnGroupOfAViewKeepsItsProtocol(t *testing.T) {
	view := materialize.Member{Changelog: "_klamm-sql-default_query_VIEW_M_4.5-view-changelog", Inputs: []string{"e"}}
	if got, want := ownGroupProtocol(view), "klamm-streams-1-346e669e"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
