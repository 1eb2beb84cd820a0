package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// recoverCluster returns klamm cluster recover, which works on the files of a stopped node.
func recoverCluster(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "recover --config FILE", Short: "Go on with one controller after the majority was lost for good", Args: app.Exactly(),
		Long: `Go on with one controller after the majority was lost for good. Run it on the machine of a controller
that is left, while its node is stopped. If several are left, choose the one with the highest offset:
--dry-run shows it. What only the lost controllers knew is gone.`,
		Example: "  klamm cluster recover --config server.properties --dry-run\n  klamm cluster recover --config server.properties",
	}
	file := c.Flags().String("config", "", "server.properties of the node")
	overrides := c.Flags().StringArray("override", nil, "property that overrides the file, as key=value (repeatable)")
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation")
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := nodefile.ReadConfig(c, nodeconfig.Source{File: *file, Environment: a.Environ, Overrides: *overrides, InsecureListen: true})
		if err != nil {
			return err
		}
		s, err := node.OpenSurvivor(cfg, node.OSHost())
		if err != nil {
			return &failure.Error{Code: failure.CodeConfig, What: "could not read the metadata of this node", Why: err.Error()}
		}
		err = app.PrintList(a, form, app.List[*node.Survivor]{
			Items:   []*node.Survivor{s},
			Columns: []app.Column[*node.Survivor]{{Name: "node_id"}, {Name: "cluster_id"}, {Name: "offset"}, {Name: "written"}, {Name: "topics"}, {Name: "brokers"}, {Name: "voters"}},
		})
		if err == nil {
			err = goOnAlone(a, s, *dry, *yes)
		}
		if e := s.Close(); err == nil {
			err = e
		}
		return err
	}
	return c
}

// goOnAlone says what may be missing, asks, and makes the survivor the only voter.
func goOnAlone(a *app.App, s *node.Survivor, dry, yes bool) error {
	others := slices.DeleteFunc(slices.Clone(s.Voters), func(id int32) bool { return id == s.NodeID })
	if len(others) == 0 {
		return &failure.Error{Code: failure.CodeConfig, What: "nothing was changed", Why: fmt.Sprintf("node %d is the only controller that votes already", s.NodeID), Try: "start it"}
	}
	names := humanize.IDTexts(others)
	list := strings.Join(names, ", ")
	a.Say("Topics, settings and leaders that changed after offset %d are lost, if only controllers %s knew of it.", s.Offset, list)
	if dry {
		a.Say("would make node %d the only controller that votes", s.NodeID)
		return nil
	}
	if !yes {
		refused := &failure.Error{Code: failure.CodeRefused, What: "nothing was changed", Why: "this cannot be undone and needs confirmation", Try: "-y"}
		if !a.Interactive() {
			return refused
		}
		fmt.Fprintf(a.Err, "This cannot be undone. Type %d to make this node the only controller that votes: ", s.NodeID)
		if a.ReadAnswer() != strconv.Itoa(int(s.NodeID)) {
			refused.Why, refused.Try = "you typed something else", ""
			return refused
		}
	}
	if err := s.Recover(); err != nil {
		return &failure.Error{Code: failure.CodeConfig, What: "could not write the metadata", Why: err.Error()}
	}
	a.Say("Node %d is the only controller that votes now. Start it.", s.NodeID)
	a.Say("Before you start controllers %s again, delete the directory __cluster_metadata-0 on each, and add the address of node %d to their", list, s.NodeID)
	a.Say("controller.quorum.bootstrap.servers. Otherwise they go on as the old cluster, or begin a new one.")
	return nil
}
