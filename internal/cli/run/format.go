package run

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/scram"
)

// Format returns klamm format, which prepares data directories with ids of the user's choice.
func Format(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "format --config FILE", Short: "Prepare data directories with ids that you choose", Args: app.Exactly(),
		Long:    "Prepare data directories with ids that you choose. This is optional: a node prepares its\ndirectories when it first starts.\n\nWith --add-scram, the cluster has a user from the beginning, who can create others. Give the same users\nto all its controllers.",
		Example: "  klamm format --config server.properties --cluster-id 4L6g3nShT-eMCtK--X86sw\n  klamm format --config server.properties --add-scram 'SCRAM-SHA-512=[name=admin,password=file:admin.txt]'",
	}
	f := c.Flags()
	file := f.String("config", "", "server.properties of the node")
	overrides := f.StringArray("override", nil, "property that overrides the file, as key=value (repeatable)")
	cluster := f.String("cluster-id", "", "cluster id (default: random)")
	ids := f.StringArray("directory-id", nil, "id of a directory, in the order of log.dirs (repeatable; default: random)")
	users := f.StringArray("add-scram", nil, "first user of a new cluster, as SCRAM-SHA-512=[name=admin,password=file:PATH] (repeatable)")
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		// Directories do not depend on listeners, so any address is fine.
		cfg, err := nodefile.ReadConfig(c, nodeconfig.Source{File: *file, Environment: a.Environ, Overrides: *overrides, InsecureListen: true})
		if err != nil {
			return err
		}
		cfg.ClusterID = *cluster
		for _, text := range *users {
			u, err := firstUser(text, app.Referred)
			if err != nil {
				return app.Usage(c, "--add-scram: %s", err)
			}
			cfg.FirstUsers = append(cfg.FirstUsers, u)
		}
		if *dry {
			for _, dir := range slices.Compact(append([]string{cfg.MetadataDir}, cfg.LogDirs...)) {
				state := "would be prepared"
				if _, err := os.Stat(filepath.Join(dir, "meta.properties")); err == nil {
					state = "is already prepared and would be refused"
				}
				a.Say("%s %s", dir, state)
			}
			return nil
		}
		done, err := node.Format(cfg, node.OSHost(), *ids)
		if len(done) > 0 {
			if err := app.PrintList(a, form, app.List[node.Formatted]{
				Items:   done,
				ID:      func(f node.Formatted) string { return f.DirectoryID },
				Columns: []app.Column[node.Formatted]{{Name: "directory"}, {Name: "cluster_id"}, {Name: "node_id"}, {Name: "directory_id"}},
			}); err != nil {
				return err
			}
		}
		if err != nil {
			f := &failure.Error{Code: failure.CodeConfig, What: "could not prepare the directories", Why: err.Error()}
			if len(done) > 0 {
				f.Code = failure.CodePartly
			}
			return f
		}
		return nil
	}
	return c
}

// firstUser reads a value of --add-scram, which is written as for kafka-storage. resolve returns the password that
// the text stands for.
func firstUser(text string, resolve func(string) (string, error)) (nodeconfig.User, error) {
	name, rest, _ := strings.Cut(text, "=")
	m, known := scram.Parse(strings.TrimSpace(name))
	inner, ok := strings.CutPrefix(rest, "[")
	inner, ok2 := strings.CutSuffix(inner, "]")
	if !known || !ok || !ok2 {
		return nil, errors.New("write SCRAM-SHA-512=[name=USER,password=file:PATH], or SCRAM-SHA-256")
	}
	user, password, iterations := "", "", scram.LeastIterations
	for pair := range strings.SplitSeq(inner, ",") {
		k, v, _ := strings.Cut(pair, "=")
		v = strings.Trim(v, `"`)
		var err error
		switch strings.TrimSpace(k) {
		case "name":
			user = v
		case "iterations":
			if iterations, err = strconv.Atoi(v); err != nil || iterations < scram.LeastIterations || iterations > scram.MostIterations {
				return nil, fmt.Errorf("iterations is not a number from %d to %d", scram.LeastIterations, scram.MostIterations)
			}
		case "password":
			if password, err = resolve(v); err != nil {
				return nil, err
			}
		default:
			return nil, fmt.Errorf("%s is unknown; there are name, password and iterations", k)
		}
	}
	if user == "" || password == "" {
		return nil, errors.New("name and password are needed")
	}
	return scramUser(user, password, m, iterations)
}

// scramUser returns a user of a new cluster.
func scramUser(user, password string, m scram.Mechanism, iterations int) (nodeconfig.User, error) {
	salt := scram.NewSalt()
	salted, err := m.Salted(password, salt, iterations)
	if err != nil {
		return nil, err
	}
	return nodeconfig.FirstUser(user, m, m.Credential(salted, salt, iterations)), nil
}
