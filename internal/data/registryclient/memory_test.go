package registryclient_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/process/budget"
)

func TestParsedSchemasStayWithinTheMemoryBudget(t *testing.T) {
	const hugeID = 100
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		subschemas := 1000
		if strings.HasSuffix(r.URL.Path, "/100") {
			subschemas = 10_000
		}

		text := `{"allOf":[` + strings.Repeat("{},", subschemas) + `{}]}`
		_ = json.NewEncoder(w).Encode(map[string]string{"schemaType": "JSON", "schema": text})
	}))
	defer registry.Close()

	client, err := registryclient.New(registryclient.Options{URLs: []string{registry.URL}})
	if err != nil {
		t.Fatal(err)
	}
	resolver := registryclient.NewResolver(client, formats.Parse)
	ctx := budget.NewContext(t.Context(), budget.New(8<<20).Open())
	header := func(id int32) schema.Header { return schema.Header{Magic: schema.MagicID, ID: id} }

	if _, err := resolver.Resolve(ctx, header(hugeID), ""); !errors.As(err, new(*budget.ExceededError)) {
		t.Errorf("a schema beyond the budget: %v", err)
	}

	for id := range int32(5) {
		if _, err := resolver.Resolve(ctx, header(id), ""); err != nil {
			t.Fatal(err)
		}
	}

	_, hasFirst := resolver.Cached(header(0), "")
	_, hasLast := resolver.Cached(header(4), "")
	if hasFirst || !hasLast {
		t.Errorf("the cache has the first schema: %v, and the last: %v", hasFirst, hasLast)
	}
}
