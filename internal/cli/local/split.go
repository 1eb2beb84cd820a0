package local

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// cutFile is the suffix of the file that lists the addresses which a node cannot reach.
const cutFile = ".cut"

// split returns klamm local split.
func split(a *app.App, dir *string) *cobra.Command {
	c := &cobra.Command{
		Use: "split NODE...", Short: "Cut nodes off from the others, like a broken network", Args: app.AtLeast("NODE"),
		Example: "  klamm local split 1      # nodes 2 and 3 still reach each other\n  klamm local heal",
		Long:    "Cut the links between the named nodes and all others. Clients still reach every node.",
	}
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = completeNodes(a, dir)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := findToDisrupt(a, *dir)
		if err != nil {
			return err
		}
		nodes, err := c.pick(cmd, args)
		if err != nil {
			return err
		}
		one := func(n member) bool { return slices.ContainsFunc(nodes, func(m *member) bool { return m.ID == n.ID }) }
		var ids, rest []int32
		for _, n := range c.Nodes {
			if one(n) {
				ids = append(ids, n.ID)
			} else {
				rest = append(rest, n.ID)
			}
		}
		if len(rest) == 0 {
			return app.Usage(cmd, "no node is left on the other side")
		}
		if *dry {
			a.Say("would cut %s off from %s", nodesText(ids), nodesText(rest))
			return nil
		}
		for _, n := range c.Nodes {
			far := c.addrs(func(m member) bool { return one(m) != one(n) })
			if err := app.WriteFile(c.file(n, cutFile), []byte(strings.Join(far, "\n")+"\n"), 0o600); err != nil {
				return failure.Input(err, "could not cut node %d off", n.ID)
			}
		}
		a.Say("cut %s off from %s; klamm local heal connects them again", nodesText(ids), nodesText(rest))
		return nil
	}
	return c
}

// nodesText names nodes: node 1, or nodes 1 and 2.
func nodesText(ids []int32) string {
	words := humanize.IDTexts(ids)
	if len(words) == 1 {
		return "node " + words[0]
	}
	return "nodes " + strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}

// heal returns klamm local heal.
func heal(a *app.App, dir *string) *cobra.Command {
	c := &cobra.Command{Use: "heal", Short: "Connect all nodes again after klamm local split", Args: app.Exactly(), Example: "  klamm local heal"}
	dry := app.DryRunFlag(c)
	c.RunE = func(*cobra.Command, []string) error {
		c, err := find(a, *dir)
		if err != nil {
			return err
		}
		if !*dry {
			if err := c.heal(); err != nil {
				return err
			}
		}
		a.Say("%s", app.Verb(*dry, "all nodes are connected", "would connect all nodes"))
		return nil
	}
	return c
}

// heal removes the files that cut links.
func (c *cluster) heal() error {
	for _, n := range c.Nodes {
		if err := os.Remove(c.file(n, cutFile)); err != nil && !os.IsNotExist(err) {
			return failure.Input(err, "could not connect node %d", n.ID)
		}
	}
	return nil
}

// cutOff returns the nodes that a node cannot reach.
func (c *cluster) cutOff(n member) (ids []int32) {
	b, _ := os.ReadFile(c.file(n, cutFile))
	for addr := range strings.FieldsSeq(string(b)) {
		if i := slices.IndexFunc(c.Nodes, func(m member) bool { return m.Addr == addr }); i >= 0 {
			ids = append(ids, c.Nodes[i].ID)
		}
	}
	return ids
}
