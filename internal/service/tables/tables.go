// Package tables creates, finds and deletes the Iceberg tables of a Connect worker, for the command line, the console and
// manifests. A table is a connector that reads a topic, so there is no other state. Start at plan.go.
package tables

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connectclient"
)

// Find returns the table that a user means: by its full name, or else by its name without the namespace, or else by its topic.
// connector may be empty.
func Find(all []herder.TableRef, name, connector string) (herder.TableRef, error) {
	for _, isMeant := range []func(herder.TableRef) bool{
		func(t herder.TableRef) bool { return t.Name == name },
		func(t herder.TableRef) bool { return t.Name[strings.LastIndexByte(t.Name, '.')+1:] == name },
		func(t herder.TableRef) bool { return slices.Contains(t.Topics, name) },
	} {
		found := filter(all, func(t herder.TableRef) bool { return isMeant(t) && (connector == "" || t.Connector == connector) })
		if len(found) == 1 {
			return found[0], nil
		}
		if len(found) > 1 {
			choices := client.Map(found, func(t herder.TableRef) string { return t.Name + " of connector " + t.Connector })
			return herder.TableRef{}, &failure.Error{
				Code: failure.CodeUsage, What: fmt.Sprintf("%q stands for several tables", name), Why: humanize.List(choices),
				Try: "the full name, with --connector NAME if that is the same",
			}
		}
	}

	return herder.TableRef{}, failure.Missing("table", name, "klamm table list", Names(all))
}

// Names returns the full names of tables that are sorted, each once.
func Names(all []herder.TableRef) []string {
	return slices.Compact(client.Map(all, func(t herder.TableRef) string { return t.Name }))
}

// CheckDeletable returns an error if the table's connector writes other tables too, which would end with it.
func CheckDeletable(all []herder.TableRef, table herder.TableRef) error {
	others := filter(all, func(t herder.TableRef) bool { return t.Connector == table.Connector && t.Name != table.Name })
	if len(others) == 0 {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeRefused, What: "table " + table.Name + " was not deleted",
		Why: fmt.Sprintf("its connector also writes %s, such as %s", humanize.Count(len(others), "other table"), others[0].Name),
		Try: "remove the topic from the connector's configuration, or klamm connect delete " + humanize.Quote(table.Connector),
	}
}

// Files says what becomes of the files of a deleted table.
type Files bool

// The fates of a table's files.
const (
	KeepFiles   Files = false
	DeleteFiles Files = true
)

// Delete removes the connector of a table and its offsets. The connector goes last, because only it knows where the files are.
// So a call that has failed can be repeated.
func Delete(ctx context.Context, w *connectclient.Client, table herder.TableRef, files Files) error {
	if err := w.SetTarget(ctx, table.Connector, "stop"); err != nil {
		return err
	}

	var err error
	if files == DeleteFiles {
		err = w.DropTable(ctx, table)
	} else {
		err = w.Call(ctx, http.MethodDelete, connectclient.Path(table.Connector)+"/offsets", nil, nil)
	}
	if err == nil {
		err = w.Delete(ctx, table.Connector)
	}
	if err == nil {
		return nil
	}

	f := *failure.From(err)
	f.What = "table " + table.Name + " is stopped, but not deleted yet: " + f.What
	f.Try = "the same command again; klamm connect delete " + humanize.Quote(table.Connector) + " removes only the connector"
	return &f
}
