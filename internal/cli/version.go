package cli

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
)

// versionInfo is the output of klamm version.
type versionInfo struct {
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	Go      string `json:"go"`
	OS      string `json:"os"`
	Arch    string `json:"arch"`
	Kafka   string `json:"kafka"`
}

// version returns klamm version.
func version(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "version", Short: "Show the version", Args: app.Exactly(),
		Example: "  klamm version\n  klamm version -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		v := versionInfo{Version: app.Version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH, Kafka: "the protocol of Apache Kafka 3.9 and 4.4"}
		if b, ok := debug.ReadBuildInfo(); ok {
			for _, s := range b.Settings {
				if s.Key == "vcs.revision" {
					v.Commit = s.Value[:min(12, len(s.Value))]
				}
			}
		}
		return app.PrintPages(a, form, 1, app.List[versionInfo]{
			Items: []versionInfo{v},
			Columns: []app.Column[versionInfo]{
				{Name: "version"}, {Name: "commit"}, {Name: "go"}, {Name: "os"}, {Name: "arch"}, {Name: "kafka"},
			},
		}, func(w io.Writer, v versionInfo) {
			fmt.Fprintf(w, "klamm %s  %s/%s  %s  commit %s\nspeaks %s\n", v.Version, v.OS, v.Arch, v.Go, humanize.OrDash(v.Commit), v.Kafka)
		})
	}
	return c
}
