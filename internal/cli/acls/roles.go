package acls

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/role"
)

// roleFlag adds --role to a command.
func roleFlag(c *cobra.Command, help string) {
	c.Flags().String("role", "", help)
	_ = c.RegisterFlagCompletionFunc("role", app.CompleteValues(role.Names()...))
}

// rolesHelp lists the roles for a command's help.
func rolesHelp() string {
	var help strings.Builder
	help.WriteString("With --role, name no operations. A role stands for ordinary ACLs, which --dry-run shows:\n")

	var services []string
	for _, r := range role.All() {
		switch {
		case r.Service:
			services = append(services, r.Name)
		case r.Example != "":
			fmt.Fprintf(&help, "  %-10s %s: %s\n", r.Name, r.Doc, r.Example)
		default:
			fmt.Fprintf(&help, "  %-10s %s\n", r.Name, r.Doc)
		}
	}

	return help.String() + "The users of services have the roles " + strings.Join(services, ", ") + "."
}

// parseRole returns the entries that --role and the arguments PRINCIPAL [RESOURCE...] stand for. host restricts what they
// allow, but not what they deny.
func parseRole(c *cobra.Command, args []string, host string) ([]acl.Entry, error) {
	if c.Flags().Changed("deny") {
		return nil, app.Usage(c, "--role and --deny cannot be combined; name the operations to deny")
	}

	name, _ := c.Flags().GetString("role") // roleFlag has added it
	r, err := role.Named(name)
	if err != nil {
		return nil, app.Usage(c, "--role: %v", err)
	}

	entries, err := r.Entries(acls.ParsePrincipal(args[0]), args[1:]...)
	if err != nil {
		return nil, app.Usage(c, "%v", err)
	}

	for i := range entries {
		if entries[i].PermissionType == acl.Allow {
			entries[i].Host = cmp.Or(host, entries[i].Host)
		}
	}
	return entries, nil
}
