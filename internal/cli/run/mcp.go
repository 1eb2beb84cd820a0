package run

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/console"
)

// MCP returns klamm mcp.
func MCP(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "mcp", Short: "Let an assistant read the cluster", Args: app.Exactly(),
		Long: `Speak the Model Context Protocol on standard input and output, for an assistant that starts this command. Its tools
read health, explanations, lag, topics, schemas, connectors, and a limited number of records. They have the rights of
the profile's user, and change nothing. Standard error gets an audit entry for each call.

The console serves the same tools at /mcp.`,
		Example: "  klamm mcp\n  klamm mcp --profile prod",
	}
	serviceFlags(c)

	c.RunE = func(c *cobra.Command, _ []string) error {
		properties := map[string]string{}
		if err := completeConsole(a, c, properties); err != nil {
			return err
		}

		o, err := console.ParseOptions(properties, "")
		if err != nil {
			return &failure.Error{Code: failure.CodeConfig, What: "the address of a service is invalid", Why: err.Error()}
		}

		env, err := serviceEnv(a, c, o.Client, slog.LevelWarn)
		if err != nil {
			return err
		}
		return console.ServeMCP(c.Context(), o, env, a.In, a.Out)
	}
	return c
}
