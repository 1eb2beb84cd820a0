package properties

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/scram"
)

// storedUsers returns the users of a cluster in the store that a server's configuration names, followed by the first users of
// that configuration. Those keep their new passwords, because the new cluster's services and profiles log in with them.
func storedUsers(a *app.App, c *cobra.Command, file, cluster string) (all []node.StoredUser, err error) {
	cfg, err := nodefile.ReadConfig(c, nodeconfig.Source{File: file, Environment: a.Environ, InsecureListen: true})
	if err != nil {
		return nil, err
	}
	if cfg.Store == nil {
		return nil, &failure.Error{
			Code: failure.CodeConfig,
			What: file + " names no store",
			Try:  "add remote.log.storage.system.enable=true and the old cluster's rsm.config keys",
		}
	}

	ctx, cancel := context.WithTimeout(c.Context(), a.Timeout())
	defer cancel()
	catalog, err := node.StoredUsers(ctx, *cfg.Store, cluster)
	if err != nil {
		return nil, failure.Input(err, "could not read the users of cluster %s", cluster)
	}
	if catalog.Contents == nil {
		f := tiers.MissingCluster(catalog, cluster)
		if len(catalog.Clusters) > 0 {
			f.Try = "one of these"
		}
		return nil, f
	}
	for _, damage := range catalog.Damage {
		a.Say("warning: %s; the users may be from an older snapshot", damage)
	}

	for _, u := range catalog.Contents.Users {
		for _, key := range u.Keys {
			mechanism, credential, err := scram.ParseCredential(key)
			if err != nil {
				return nil, failure.Input(err, "could not read user %s of cluster %s", u.Name, cluster)
			}
			all = append(all, node.StoredUser{Name: u.Name, Mechanism: mechanism, Credential: &credential})
		}
	}
	if all == nil {
		return nil, &failure.Error{Code: failure.CodeNotFound,
			What: fmt.Sprintf("cluster %s had no users with SCRAM passwords", cluster)}
	}

	var kept []string
	for _, record := range cfg.FirstUsers {
		u, _ := node.StoredUserOf(record)
		if !slices.Contains(kept, u.Name) { // or its old password would still work with another mechanism
			all = slices.DeleteFunc(all, func(old node.StoredUser) bool { return old.Name == u.Name })
			kept = append(kept, u.Name)
		}
		all = append(all, u)
	}

	if len(kept) > 0 {
		a.Say("these users keep the passwords that %s gives them: %s", file, strings.Join(kept, ", "))
	}
	return all, nil
}
