package herder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// listTimeout is how long a list of tables waits for their stores.
	listTimeout = 5 * time.Second
	// loadTimeout is how long a request for one table waits for its store. It leaves time for the rest of the request.
	loadTimeout = 15 * time.Second
	// loadsPerStore limits the tables that one request reads from a store at a time.
	loadsPerStore = 8
	// metadataCopies is the memory for each byte of a table's metadata: as it is stored, parsed, and in a response.
	metadataCopies = 4
)

// Loading says why tables are loaded.
type Loading int

// The reasons to load tables.
const (
	// ForList waits only briefly for a store.
	ForList Loading = iota
	// ForDetail waits longer.
	ForDetail
	// ForReader is like ForDetail, and keeps the metadata, which is large.
	ForReader
)

func (l Loading) timeout() time.Duration {
	if l == ForList {
		return listTimeout
	}
	return loadTimeout
}

// Table is a table that a connector writes, or will write from its first record on.
type Table struct {
	Name      connect.TableName
	Connector store.Connector
	// Topics are the sorted topics that the connector writes into it. There is at least one.
	Topics []string

	// Stored is what LoadTables has found. It is nil if the table does not exist yet, or if Problem is set.
	Stored *connect.Table
	// Problem is why the table could not be read. It shows no secret.
	Problem error

	spec *spec.Connector // nil if the configuration is invalid, which is then the Problem
}

// Sources returns the sorted topics whose records the table may have: its present topics, and those that it had before.
func (t *Table) Sources() []string {
	topics := slices.Clone(t.Topics)
	if t.Stored != nil {
		for p := range t.Stored.Next {
			topics = append(topics, p.Topic)
		}
	}

	slices.Sort(topics)
	return slices.Compact(topics)
}

// InOtherCatalog reports whether another REST catalog has the table.
func (t *Table) InOtherCatalog() bool {
	if t.Stored != nil {
		return t.Stored.CatalogURI != ""
	}
	return strings.EqualFold(strings.TrimSpace(t.Connector.Config[spec.KeyCatalogType]), "rest")
}

// Tables returns the tables of the connectors that do not run in Java, sorted by name and connector. It reads no store.
func (h *Herder) Tables(ctx context.Context) (tables []*Table, err error) {
	snapshot, err := h.configs.Sync(ctx)
	if err != nil {
		return nil, err
	}

	allTopics := sync.OnceValues(func() ([]string, error) { return h.listTopics(ctx) })
	for _, c := range snapshot {
		plugin := h.keeperOf(c)
		if plugin == nil {
			continue
		}

		own, err := h.tablesOf(ctx, c, plugin, allTopics)
		if err != nil {
			return nil, err
		}
		tables = append(tables, own...)
	}

	slices.SortFunc(tables, func(a, b *Table) int {
		return cmp.Or(strings.Compare(a.Name.String(), b.Name.String()), strings.Compare(a.Connector.Name, b.Connector.Name))
	})
	return tables, nil
}

// Table returns one table of a connector, and all tables with that name. It reads no store.
func (h *Herder) Table(ctx context.Context, connector, name string) (table *Table, namesakes []*Table, err error) {
	tables, err := h.Tables(ctx)
	if err != nil {
		return nil, nil, err
	}

	namesakes = slices.DeleteFunc(tables, func(t *Table) bool { return t.Name.String() != name })
	i := slices.IndexFunc(namesakes, func(t *Table) bool { return t.Connector.Name == connector })
	if i < 0 {
		return nil, nil, errorf(http.StatusNotFound, "Connector %s writes no table %s", connector, name)
	}

	return namesakes[i], namesakes, nil
}

// LoadTables sets Stored or Problem of each table.
// Each store has its own turns, so a slow one leaves only its own tables unknown.
func LoadTables(ctx context.Context, tables []*Table, how Loading) {
	ctx, cancel := context.WithTimeout(ctx, how.timeout())
	defer cancel()

	byStore := map[[2]string][]*Table{}
	for _, t := range tables {
		key := [2]string{t.Connector.Config[spec.KeyCatalogURI], t.Connector.Config[spec.KeyCatalogWarehouse]}
		byStore[key] = append(byStore[key], t)
	}

	var wg sync.WaitGroup
	defer wg.Wait()
	for _, own := range byStore {
		turns := min(len(own), loadsPerStore)
		for first := range turns {
			wg.Go(func() {
				for i := first; i < len(own); i += turns {
					own[i].load(ctx, how)
				}
			})
		}
	}
}

// DropTable deletes a table of a stopped connector with its files, and the connector's offsets. It can be repeated.
func (h *Herder) DropTable(ctx context.Context, connector, name string) error {
	t, namesakes, err := h.Table(ctx, connector, name)
	if err != nil {
		return err
	}
	if t.Connector.Target != store.Stopped {
		return errorf(http.StatusBadRequest, "Stop connector %s before its table is deleted.", connector)
	}
	if err := checkSoleWriter(ctx, t, namesakes); err != nil {
		return err
	}

	// This fails while the group has members, so no task is left that could write the table again.
	if err := h.AlterOffsets(ctx, connector, nil); err != nil {
		return err
	}

	return t.call(func(keeper connect.TableKeeper, env connect.Env) error {
		return keeper.DropTable(patient(ctx), env, t.Name)
	})
}

// checkSoleWriter returns an error if another connector may write the same files.
// URLs have several spellings, so it asks the stores.
func checkSoleWriter(ctx context.Context, t *Table, namesakes []*Table) error {
	if len(namesakes) == 1 {
		return nil
	}

	LoadTables(ctx, namesakes, ForDetail)
	for _, other := range namesakes {
		switch {
		case other.Problem != nil:
			return errorf(http.StatusServiceUnavailable,
				"Several connectors write a table %s, and the one of %s cannot be read: %v",
				t.Name, other.Connector.Name, other.Problem)
		case other != t && t.SameAs(other):
			return errorf(http.StatusBadRequest,
				"Connector %s also writes table %s; delete that connector first, or keep the files.",
				other.Connector.Name, t.Name)
		}
	}

	return nil
}

// SameAs reports whether two tables that were loaded are one.
func (t *Table) SameAs(other *Table) bool {
	return t.Stored != nil && other.Stored != nil && t.Stored.Location == other.Stored.Location
}

// keeperOf returns the plugin of a connector if that keeps tables here, and otherwise nil.
func (h *Herder) keeperOf(c store.Connector) connect.Connector {
	plugin, _ := h.o.Worker.Find(strings.TrimSpace(c.Config["connector.class"]))
	if _, keeps := plugin.(connect.TableKeeper); !keeps || c.InJava() {
		return nil
	}
	return plugin
}

func (h *Herder) tablesOf(ctx context.Context, c store.Connector, plugin connect.Connector, allTopics func() ([]string, error),
) ([]*Table, error) {
	if _, err := ChargeConfig(ctx, c.Config); err != nil { // until the request ends
		return nil, err
	}

	// A configuration can become invalid, as when a file with a secret is gone. Its tables still exist.
	var settings connect.Config
	parsed, problem := h.o.Worker.Parse(c.Config)
	if problem == nil {
		settings = parsed.Config
	} else {
		definition := plugin.Definition()
		definition.Keys = slices.Concat(spec.CommonKeys(plugin), definition.Keys)
		settings, _ = definition.Parse(c.Config)
		problem = fmt.Errorf("the configuration of connector %s is invalid: %w", c.Name, problem)
	}

	topics, err := h.topicsOf(ctx, c.Name, settings, allTopics)
	if err != nil {
		return nil, err
	}

	tables := map[string]*Table{}
	err = panics.Catch(func() error {
		for _, topic := range topics {
			name := plugin.(connect.TableKeeper).TableOf(settings, topic)
			if tables[name.String()] == nil {
				tables[name.String()] = &Table{Name: name, Connector: c, Problem: problem, spec: parsed}
			}
			tables[name.String()].Topics = append(tables[name.String()].Topics, topic)
		}
		return nil
	})
	return slices.Collect(maps.Values(tables)), err
}

// topicsOf returns the sorted topics of a sink.
// For a pattern, they include deleted topics that the sink has read, because their tables remain.
func (h *Herder) topicsOf(ctx context.Context, name string, settings connect.Config, allTopics func() ([]string, error),
) ([]string, error) {
	topics := slices.Clone(settings.List("topics"))
	if whole, _, err := config.Pattern(settings.String("topics.regex")); err == nil && len(topics) == 0 {
		existing, err := allTopics()
		if err != nil {
			return nil, err
		}

		used, _ := h.Topics(ctx, name) // tracking may be off
		excluded := regexp.MustCompile(h.o.Worker.ConfigTopics())
		topics = slices.DeleteFunc(slices.Concat(existing, used), func(topic string) bool {
			return !whole.MatchString(topic) || excluded.MatchString(topic)
		})
	}

	slices.Sort(topics)
	return slices.Compact(topics), nil
}

func (h *Herder) listTopics(ctx context.Context) (names []string, err error) {
	err = h.withClient(ctx, func(ctx context.Context, cl *client.Client) error {
		details, err := cl.Admin.ListTopics(ctx)
		names = details.Names()
		return err
	})
	return names, err
}

func (t *Table) load(ctx context.Context, how Loading) {
	var stored *connect.Table
	err := t.call(func(keeper connect.TableKeeper, env connect.Env) (err error) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if stored, err = keeper.LoadTable(ctx, env, t.Name); errors.Is(err, fs.ErrNotExist) {
			stored, err = nil, nil
		}
		return err
	})
	if err != nil && t.spec != nil && ctx.Err() != nil {
		err = fmt.Errorf("the table's store did not answer within %s", how.timeout())
	}

	if err == nil && stored != nil {
		own := *stored
		if how != ForReader {
			own.Metadata = nil
		}
		stored = &own
		err = budget.FromContext(ctx).Charge("the table", sizeOf(stored))
	}

	t.Problem = err
	if err == nil {
		t.Stored = stored
	}
}

// sizeOf estimates the memory for a table and for a response that shows it.
func sizeOf(t *connect.Table) int64 {
	const entryBytes = 512
	return int64(metadataCopies*len(t.Metadata) + entryBytes*(1+len(t.Columns)+len(t.Next)))
}

// call runs a method of the table's plugin, and removes the secrets from its error.
func (t *Table) call(f func(connect.TableKeeper, connect.Env) error) error {
	if t.spec == nil {
		return t.Problem
	}

	env := t.spec.Env(0, slog.New(slog.DiscardHandler))
	if err := panics.Catch(func() error { return f(t.spec.Plugin.(connect.TableKeeper), env) }); err != nil {
		return errors.New(t.spec.Scrub(err.Error()))
	}

	return nil
}
