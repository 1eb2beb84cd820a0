//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// document is the source of a document.
type document map[string]json.RawMessage

// hit is a document as the server returns it.
type hit struct {
	ID     string   `json:"_id"`
	Source document `json:"_source"`
}

// searchResult is the answer to a search.
type searchResult struct {
	Hits struct {
		Hits []hit `json:"hits"`
	} `json:"hits"`
}

// startSearch starts a real server, or a mock if name is empty. The caller must stop it, also after an error.
func (r *rig) startSearch(ctx context.Context, name string) (stop func(), err error) {
	if name == "" {
		mock := httptest.NewServer(newMockSearch())
		r.searchURL = mock.URL
		return mock.Close, nil
	}

	port := fmt.Sprint(r.port + portSearch)
	dir := filepath.Join(r.dir, name)
	server := &launcher.Process{Args: []string{"interop/connect/systems/servers", "run", name, dir, port}, Log: dir + ".log"}
	if err := server.Start(); err != nil {
		return server.Kill, err
	}

	r.searchURL = "http://127.0.0.1:" + port
	return server.Kill, launcher.Retry(ctx, func() error { return getJSON(ctx, r.searchURL+"/_cluster/health", new(any)) })
}

// documents returns all documents of an index by their ids.
func (r *rig) documents(ctx context.Context, index string) (map[string]document, error) {
	var result searchResult
	err := getJSON(ctx, r.searchURL+"/"+index+"/_refresh", new(any))
	if err == nil {
		err = getJSON(ctx, r.searchURL+"/"+index+"/_search?size=10000", &result)
	}
	if err != nil && !errors.Is(err, errNotFound) {
		return nil, err
	}

	documents := map[string]document{}
	for _, h := range result.Hits.Hits {
		documents[h.ID] = h.Source
	}
	return documents, nil
}

// deleteIndex deletes an index, if it exists.
func (r *rig) deleteIndex(ctx context.Context, index string) error {
	return requestJSON(ctx, http.MethodDelete, r.searchURL+"/"+index+"?ignore_unavailable=true", new(any))
}

var errNotFound = errors.New("not found")

func getJSON(ctx context.Context, url string, into any) error {
	return requestJSON(ctx, http.MethodGet, url, into)
}

func requestJSON(ctx context.Context, method, url string, into any) error {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	switch response.StatusCode {
	case http.StatusOK:
		return json.NewDecoder(response.Body).Decode(into)
	case http.StatusNotFound:
		return errNotFound
	}
	return fmt.Errorf("%s answers %s", url, response.Status)
}

// mockSearch has the part of OpenSearch's API that the sink and the oracle use. It spares the short form the start of a JVM.
type mockSearch struct {
	mu       sync.Mutex // guards both maps
	indices  map[string]map[string]document
	versions map[[2]string]int64 // by index and id, also of deleted documents
}

// bulkAction is the first line of an action.
type bulkAction struct {
	Index   string `json:"_index"`
	ID      string `json:"_id"`
	Version *int64
}

func newMockSearch() http.Handler {
	m := &mockSearch{indices: map[string]map[string]document{}, versions: map[[2]string]int64{}}
	mux := http.NewServeMux()
	handle := func(pattern string, answer func(*http.Request) (int, any)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, request *http.Request) {
			m.mu.Lock()
			defer m.mu.Unlock()

			status, body := answer(request)
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(body) // the client may have been killed
		})
	}

	handle("/", func(*http.Request) (int, any) { return http.StatusOK, document{} })
	handle("POST /_bulk", m.bulk)
	handle("GET /{index}/_doc/{id}", m.get)
	handle("GET /{index}/_search", m.search)
	handle("DELETE /{index}", m.deleteIndex)
	return mux
}

func (m *mockSearch) deleteIndex(request *http.Request) (int, any) {
	name := request.PathValue("index")
	delete(m.indices, name)
	maps.DeleteFunc(m.versions, func(id [2]string, _ int64) bool { return id[0] == name })
	return http.StatusOK, document{}
}

func (m *mockSearch) get(request *http.Request) (int, any) {
	source, ok := m.indices[request.PathValue("index")][request.PathValue("id")]
	if !ok {
		return http.StatusNotFound, document{}
	}
	return http.StatusOK, hit{Source: source}
}

func (m *mockSearch) search(request *http.Request) (int, any) {
	var result searchResult
	for id, source := range m.indices[request.PathValue("index")] {
		result.Hits.Hits = append(result.Hits.Hits, hit{ID: id, Source: source})
	}
	return http.StatusOK, result
}

func (m *mockSearch) bulk(request *http.Request) (int, any) {
	var items []map[string]any
	for lines := json.NewDecoder(request.Body); lines.More(); {
		var header map[string]bulkAction
		if err := lines.Decode(&header); err != nil {
			return http.StatusBadRequest, err.Error()
		}

		for op, action := range header {
			var body document
			if op != "delete" {
				if err := lines.Decode(&body); err != nil {
					return http.StatusBadRequest, err.Error()
				}
			}

			status, failure := m.apply(op, action, body)
			items = append(items, map[string]any{op: map[string]any{"status": status, "error": map[string]string{"type": failure}}})
		}
	}
	return http.StatusOK, map[string]any{"items": items}
}

func (m *mockSearch) apply(op string, a bulkAction, body document) (status int, failure string) {
	if a.Version != nil {
		if *a.Version < m.versions[[2]string{a.Index, a.ID}] {
			return http.StatusConflict, "version_conflict_engine_exception"
		}
		m.versions[[2]string{a.Index, a.ID}] = *a.Version
	}
	if m.indices[a.Index] == nil {
		m.indices[a.Index] = map[string]document{}
	}
	index := m.indices[a.Index]

	// An update has these two, and the second is optional.
	var changes, upsert document
	_ = json.Unmarshal(body["doc"], &changes)
	_ = json.Unmarshal(body["upsert"], &upsert)

	switch {
	case op == "delete":
		delete(index, a.ID)
	case op != "update":
		index[a.ID] = body
	case index[a.ID] != nil:
		maps.Copy(index[a.ID], changes)
	case string(body["doc_as_upsert"]) == "true":
		index[a.ID] = changes
	case upsert != nil:
		index[a.ID] = upsert
	default:
		return http.StatusNotFound, "document_missing_exception"
	}
	return http.StatusOK, ""
}
