package iceberg

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"testing"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog/catalogtest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

// The stores come from package objectstore, which runs the contract on each.
func TestTheSinkKeepsTheContractForOutagesOfACatalogAndItsTokenService(t *testing.T) {
	start := func(t *testing.T, network *outage.Network) outage.Site {
		env := connect.Env{Logger: slog.New(slog.DiscardHandler), CheckPath: func(string) error { return nil }}
		tables, err := catalog.Open(env, map[string]string{"warehouse": t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}

		guarded := withLogin(catalogtest.New(tables))
		return outage.HTTPSite(t, network, guarded, func(t *testing.T, login outage.Login) outage.Client {
			env.Config, err = Sink{}.Definition().Parse(map[string]string{
				prefixCatalog + "type":                          "rest",
				prefixCatalog + "uri":                           "http://" + login.Address,
				prefixCatalog + "credential":                    "klamm:" + login.Password("right"),
				prefixCatalog + "rest.client.socket-timeout-ms": fmt.Sprint(login.Timeout.Milliseconds()),
				keyInterval:    "0",
				keyMaintenance: "false",
			})
			if err != nil {
				t.Fatal(err)
			}

			opened, err := Sink{}.OpenSink(t.Context(), connect.SinkEnv{Env: env})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = opened.Close() })

			return outage.Client{
				Step:   stepper(opened.(*task)),
				Verify: func(count int) error { return verifyNumbers(t, tables, count) },
			}
		})
	}

	tasks.Run(t, outage.Subject{Start: start, HTTP: true})
}

// withLogin issues tokens that expire at once, so each request needs the token service too.
func withLogin(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, q *http.Request) {
		_, secret, _ := q.BasicAuth()

		switch {
		case q.URL.Path == "/v1/oauth/tokens" && (secret == "right" || q.PostFormValue("client_secret") == "right"):
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"access_token":"token","token_type":"bearer","expires_in":1}`)
		case q.Header.Get("Authorization") == "Bearer token":
			next.ServeHTTP(w, q)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}
}

// stepper calls a task as the worker does, which repeats only the call that has failed.
func stepper(task *task) func(context.Context, int) error {
	assigned, put := false, 0

	return func(ctx context.Context, n int) error {
		if !assigned {
			if _, err := task.Assign(ctx, []connect.TopicPartition{partitionOf(0)}); err != nil {
				return err
			}
			assigned = true
		}

		if put == n {
			r := connect.Record{
				Value:  number(int64(n)),
				Origin: connect.Position{TopicPartition: partitionOf(0), Offset: int64(n)},
			}
			if err := task.Put(ctx, []connect.Record{r}); err != nil {
				return err
			}
			put++
		}

		_, err := task.Flush(ctx, nil)
		return err
	}
}

func verifyNumbers(t *testing.T, tables catalog.Catalog, count int) error {
	var got, want []string
	for n := range count {
		want = append(want, strconv.Itoa(n))
	}

	if table, err := tables.Load(t.Context(), tableName); err == nil {
		f := &fixture{T: t, manifests: map[string][]ice.ManifestEntry{}, files: map[string][]row{}}
		for _, r := range f.scan(table, table.Metadata.Current()) {
			got = append(got, r["n"])
		}
	}

	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("the table has %v, and should have %v", got, want)
	}
	return nil
}
