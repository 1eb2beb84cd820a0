package nodefile

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// Checks are the checks that servers make at their start. Package run has them, and links every service and connector, so the
// commands that only check a file get them as an argument.
type Checks struct {
	// Node reads and checks the configuration of a node and its services.
	Node func(a *app.App, c *cobra.Command, source nodeconfig.Source) (nodeconfig.Config, error)
	// Service checks a service that runs alone. values are the properties in its file.
	Service func(a *app.App, c *cobra.Command, kind services.Kind, source nodeconfig.Source, values map[string]string) error
}
