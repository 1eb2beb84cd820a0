package local

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/client"
)

func TestAKillWaitsOnlyForNodesThatReachMostVoters(t *testing.T) {
	c := &cluster{dir: t.TempDir()}
	for id := int32(1); id <= 5; id++ {
		c.Nodes = append(c.Nodes, member{ID: id, Addr: fmt.Sprintf("localhost:%d", id)})
	}
	check := func(running []member, want ...int32) {
		t.Helper()
		got := client.Map(c.withMajority(running, []int32{1, 2, 3}), func(n member) int32 { return n.ID })
		if !slices.Equal(got, want) {
			t.Errorf("waits for %v, want %v", got, want)
		}
	}

	check(c.Nodes[1:], 2, 3, 4, 5)
	check(c.Nodes[:2], 1, 2)
	check(c.Nodes[2:]) // most nodes, but only one voter

	if err := os.WriteFile(c.file(c.Nodes[4], cutFile), []byte("localhost:2\nlocalhost:3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check(c.Nodes[1:], 2, 3, 4)
}
