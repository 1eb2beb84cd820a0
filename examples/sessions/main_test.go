package main

import (
	"testing"

	"github.com/klamm/klamm/examples/internal/demo"
)

func TestALatePlayJoinsTwoSessions(t *testing.T) {
	const want = `ann, minutes 0 to 40: 3 played
bob, minutes 3 to 30: 2 played
bob, minutes 90 to 90: 1 played
eve, minutes 6 to 6: 1 played
eve, minutes 60 to 66: 2 played
`
	if got := demo.Test(t, run)("eve, minutes 60"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
