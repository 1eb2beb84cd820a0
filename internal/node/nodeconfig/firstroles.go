package nodeconfig

import (
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/role"
)

// KeyFirstRoles is the key with the roles that a new cluster grants.
const KeyFirstRoles = "klamm.first.roles"

func firstRolesKey() config.Key {
	return config.Key{
		Name: KeyFirstRoles, Scope: config.Broker, Kind: config.String, Null: true, Since: "0.8",
		Check: func(value string) error {
			_, err := parseFirstRoles(value)
			return err
		},
		Doc: "Roles whose ACLs a new cluster has from the beginning, as USER=ROLE with semicolons between them. " +
			"klamm init --secure writes it. Later, klamm acl manages ACLs, and the key has no effect.",
	}
}

// parseFirstRoles returns the ACLs that the value of the key stands for.
func parseFirstRoles(value string) (all []acl.Entry, _ error) {
	for text := range strings.SplitSeq(value, ";") {
		if strings.TrimSpace(text) == "" {
			continue
		}

		user, name, found := strings.Cut(text, "=")
		user = strings.TrimPrefix(strings.TrimSpace(user), "User:")
		if !found || user == "" {
			return nil, fmt.Errorf("%q is not USER=ROLE; separate users with semicolons", text)
		}
		if err := auth.CheckUser(user); err != nil {
			return nil, err
		}

		r, err := role.Named(name)
		if err != nil {
			return nil, err
		}

		entries, err := r.Entries("User:" + user)
		if err != nil {
			return nil, fmt.Errorf("%w; grant it with klamm acl grant once the cluster runs", err)
		}
		all = append(all, entries...)
	}
	return all, nil
}
