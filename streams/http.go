package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klamm/klamm/streams/internal/engine"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	defaultLimit = 1000
	maxLimit     = 100_000
	// peerTimeout is how long a query waits for another instance.
	peerTimeout = 5 * time.Second
)

var errNotFound = errors.New("not found")

// Handler answers queries for the committed state of the whole application. It asks the other instances for their parts, and passes
// the Authorization header on to them. It checks no credentials itself.
//
//	GET /state                      the names of the stores
//	GET /state/STORE                rows; ?from=KEY&to=KEY selects keys, and ?limit=N takes up to 100,000 instead of 1,000
//	GET /state/STORE/KEY            the rows of a key: one, or one for each window; 404 if there is none
//	GET /tasks                      what Tasks returns
//	GET /stall                      what Stall returns, in the field "stall"
//	GET /warnings                   what Warnings returns
//	GET /topology                   the operators as JSON, or as text with ?format=text
//
// A key is a string as it is, and any other type as JSON. For windows, ?since=TIME&until=TIME selects those that overlap these
// times, in RFC 3339. The answer is 503 while a part of the state moves to another instance.
func (a *App) Handler() http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, answer func(*http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			result, err := answer(r)
			respond(w, result, err)
		})
	}
	handle("GET /state", a.listStores)
	handle("GET /state/{$}", a.listStores)
	handle("GET /state/{store}", a.query)
	handle("GET /state/{store}/{key...}", a.query)
	handle("GET /tasks", func(*http.Request) (any, error) { return a.Tasks(), nil })
	handle("GET /stall", func(*http.Request) (any, error) { return map[string]string{"stall": a.Stall()}, nil })
	handle("GET /warnings", func(*http.Request) (any, error) { return a.Warnings(), nil })
	mux.HandleFunc("GET /topology", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("format") != "text" {
			respond(w, a.topology.Describe(), nil)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, a.topology.String())
	})
	return mux
}

func respond(w http.ResponseWriter, result any, err error) {
	status := http.StatusOK
	switch {
	case err == nil:
	case errors.Is(err, errNotFound):
		status = http.StatusNotFound
	case errors.Is(err, task.ErrBadQuery):
		status = http.StatusBadRequest
	case errors.Is(err, engine.ErrUnavailable):
		status = http.StatusServiceUnavailable
		w.Header().Set("Retry-After", "1")
	default:
		status = http.StatusInternalServerError
	}
	if err != nil {
		result = map[string]string{"error": err.Error()}
	}
	body, err := json.Marshal(result)
	if err != nil {
		respond(w, nil, fmt.Errorf("a value cannot be written as JSON: %w", err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n'))
}

func (a *App) listStores(*http.Request) (any, error) {
	names := []string{}
	for _, s := range a.topology.Stores() {
		if s.Query != nil {
			names = append(names, s.Name)
		}
	}
	return names, nil
}

// query answers from all partitions, because a key's partition depends on the producer's partitioner.
func (a *App) query(r *http.Request) (any, error) {
	stores := a.topology.Stores()
	i := slices.IndexFunc(stores, func(s *task.Store) bool { return s.Name == r.PathValue("store") && s.Query != nil })
	if i < 0 {
		return nil, fmt.Errorf("store %q %w; /state lists the stores", r.PathValue("store"), errNotFound)
	}
	q, limit, err := parseQuery(r)
	if err != nil {
		return nil, err
	}
	all, err := a.instance.Query(r.Context(), stores[i], q, limit)
	if err != nil || r.URL.Query().Has("local") {
		return all, err
	}
	if len(all.Rows) < int(all.Size) {
		if err := a.askPeers(r, stores[i].Name, q, &all); len(all.Rows) < int(all.Size) {
			if err == nil {
				err = errors.New("the others are moving or being restored, or an instance has no Config.Endpoint")
			}
			return nil, fmt.Errorf("%w: %d of %d partitions answer: %v", engine.ErrUnavailable, len(all.Rows), all.Size, err)
		}
	}
	found := slices.Concat(slices.Collect(maps.Values(all.Rows))...)
	task.SortRows(found)
	rows := []Row{}
	for _, row := range found[:min(limit, len(found))] {
		rows = append(rows, Row(row.Public()))
	}
	if q.Key != nil && len(rows) == 0 {
		return nil, fmt.Errorf("key %q %w", *q.Key, errNotFound)
	}
	return rows, nil
}

func parseQuery(r *http.Request) (q task.Query, limit int, err error) {
	values := r.URL.Query()
	optional := func(name string) *string {
		if values.Has(name) {
			return new(values.Get(name))
		}
		return nil
	}
	q = task.Query{Key: optional("key"), From: optional("from"), To: optional("to"), Until: math.MaxInt64}
	if key := r.PathValue("key"); key != "" {
		q.Key = &key
	}
	for name, bound := range map[string]*int64{"since": &q.Since, "until": &q.Until} {
		if text := optional(name); text != nil {
			t, err := time.Parse(time.RFC3339, *text)
			if err != nil {
				return q, 0, fmt.Errorf("%w: %s is not a time such as 2026-01-31T12:00:00Z", task.ErrBadQuery, name)
			}
			*bound = t.UnixMilli()
		}
	}
	if limit = defaultLimit; values.Has("limit") {
		if limit, err = strconv.Atoi(values.Get("limit")); err != nil || limit < 1 || limit > maxLimit {
			return q, 0, fmt.Errorf("%w: limit is not a number from 1 to %d", task.ErrBadQuery, maxLimit)
		}
	}
	return q, limit, nil
}

// askPeers adds the partitions of the other instances to all, and returns why some did not answer.
func (a *App) askPeers(r *http.Request, store string, q task.Query, all *engine.Local) error {
	values := r.URL.Query()
	if values.Set("local", "true"); q.Key != nil {
		values.Set("key", *q.Key)
	}
	ctx, cancel := context.WithTimeout(r.Context(), peerTimeout)
	defer cancel()
	var mu sync.Mutex // guards all and errs
	var errs []error
	var wg sync.WaitGroup
	for _, host := range a.instance.Endpoints() {
		if host == a.endpoint.Host || a.endpoint.Host == "" {
			continue
		}
		u := a.endpoint.JoinPath("state", store)
		u.Host, u.RawQuery = host, values.Encode()
		wg.Go(func() {
			part, err := a.askPeer(ctx, u, r.Header.Get("Authorization"))
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
			for p, rows := range part.Rows {
				if _, have := all.Rows[p]; !have && p >= 0 && p < all.Size {
					all.Rows[p] = rows
				}
			}
			if len(all.Rows) == int(all.Size) {
				cancel() // an instance that has died may still be listed
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (a *App) askPeer(ctx context.Context, u *url.URL, authorization string) (part engine.Local, err error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return part, err
	}
	if authorization != "" {
		q.Header.Set("Authorization", authorization)
	}
	resp, err := a.http.Do(q)
	if err != nil {
		return part, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return part, fmt.Errorf("instance %s answers %s", u.Host, resp.Status)
	}
	d := json.NewDecoder(resp.Body)
	d.UseNumber() // so that 64-bit numbers keep their digits
	if err := d.Decode(&part); err != nil {
		return engine.Local{}, fmt.Errorf("instance %s: %w", u.Host, err)
	}
	return part, nil
}
