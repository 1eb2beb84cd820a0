package connect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connectclient"
)

func offsets(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "offsets NAME", Short: "Show a connector's offsets, or change them while it is stopped", Args: app.Exactly("NAME"),
		Example: `  klamm connect offsets lines
  klamm connect offsets lines -o json > offsets.json
  klamm connect offsets lines --from offsets.json
  klamm connect offsets lines --reset`,
	}
	form := app.OutputFlag(c)
	harm := app.HarmFlags(c)
	harm.Warning = "The connector may then repeat or skip records"
	reset := c.Flags().Bool("reset", false, "remove all offsets, so that the connector starts from the beginning")
	from := c.Flags().String("from", "", "store the offsets in this `FILE`, a list as -o json prints it")
	return withWorker(a, c, func(ctx context.Context, w *connectclient.Client, args []string) error {
		allowForJava(a, w)
		name, target := args[0], connectclient.Path(args[0])+"/offsets"
		method, body := http.MethodDelete, any(nil)
		switch {
		case *reset && *from != "":
			return app.Usage(c, "--reset and --from cannot be combined")
		case *from != "":
			var list []json.RawMessage
			data, err := text.ReadFile(*from, properties.MaxBytes)
			if err == nil {
				err = text.UnmarshalJSON([]byte(data), &list)
			}
			if err != nil {
				return failure.Input(err, "could not read %s", *from)
			}
			method, body = http.MethodPatch, map[string]any{"offsets": list}
		}
		if *reset || *from != "" {
			change := func() error { return w.Call(ctx, method, target, body, nil) }
			if err := destroy(ctx, w, a, harm, name, "change the offsets of connector "+name, change); err != nil {
				if f, ok := errors.AsType[*failure.Error](err); ok && strings.Contains(f.Why, "STOPPED state") {
					f.Try = "klamm connect stop " + name
				}
				return err
			}
			a.Say("%s the offsets of connector %s", app.Verb(*harm.DryRun, "changed", "would change"), name)
		}
		var current struct{ Offsets []store.Offset }
		if err := w.Call(ctx, http.MethodGet, target, nil, &current); err != nil {
			return err
		}
		return app.PrintFound(a, form, app.List[store.Offset]{Items: current.Offsets, Columns: []app.Column[store.Offset]{
			{Name: "partition", Text: func(o store.Offset) string { return compact(o.Partition) }},
			{Name: "offset", Text: func(o store.Offset) string { return compact(o.Offset) }},
		}}, nil, "the connector has no offsets")
	})
}

// compact returns a value as JSON on one line.
func compact(v any) string {
	var b strings.Builder
	if err := app.Encoder(&b).Encode(v); err != nil {
		return fmt.Sprint(v)
	}
	return strings.TrimSuffix(b.String(), "\n")
}
