package search

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

// server is a cluster of search servers.
type server struct {
	client *httpclient.Client
	urls   []string // the first is in use
	login  string   // the Authorization header, or empty
}

func newServer(env connect.Env, o options) (*server, error) {
	c := env.Config
	conf, err := o.tls.Config(env)
	if err != nil {
		return nil, err
	}
	s := &server{urls: c.List("connection.url"), client: httpclient.New(httpclient.Options{
		TLS:            conf,
		Proxy:          proxyNames.URL(c),
		ConnectTimeout: c.Millis("connection.timeout.ms"),
		Timeout:        c.Millis("read.timeout.ms"),
	})}
	for range env.Task % len(s.urls) {
		s.rotate()
	}
	if key := c.String("klamm.api.key"); key != "" {
		s.login = "ApiKey " + key
	} else if user := c.String("connection.username"); user != "" {
		s.login = httpclient.Basic(user, c.String("connection.password"))
	}
	return s, nil
}

func (s *server) rotate() { s.urls = append(s.urls[1:], s.urls[0]) }

// do sends a request to an escaped path.
func (s *server) do(ctx context.Context, method, path string, body []byte) (*httpclient.Response, error) {
	header := http.Header{"Content-Type": {"application/json"}}
	if path == bulkPath {
		header.Set("Content-Type", "application/x-ndjson")
	}
	if s.login != "" {
		header.Set("Authorization", s.login)
	}
	resp, err := s.client.Do(ctx, method, strings.TrimRight(s.urls[0], "/")+path, header, body)
	if err != nil || retryafter.IsOutage(resp.Status) {
		s.rotate()
	}
	return resp, err
}

// serverError is an error as the server describes it.
type serverError struct{ Type, Reason string }

func (e serverError) Error() string { return fmt.Sprintf("%s: %.500s", e.Type, e.Reason) }

// blamesDocument reports whether an error is about one document. Other errors would hit every record, so none may be skipped.
func (e serverError) blamesDocument() bool {
	switch e.Type {
	case "mapper_parsing_exception", "document_parsing_exception", "strict_dynamic_mapping_exception", "mapper_exception",
		"action_request_validation_exception", "x_content_parse_exception", "json_parse_exception":
		return true
	case "illegal_argument_exception": // also the type of errors about aliases, data streams and pipelines
		return !slices.ContainsFunc([]string{"no write index", "only write ops", "pipeline with id"}, func(start string) bool {
			return strings.HasPrefix(e.Reason, start)
		})
	}
	return false
}

// errorOf returns the error in a response, or the zero value.
func errorOf(resp *httpclient.Response) serverError {
	var body struct{ Error serverError }
	_ = json.Unmarshal(resp.Body, &body) // a proxy's answer has none
	return body.Error
}

// check tries the login on each server, and asks about the right to write the indices of the configured topics.
func check(ctx context.Context, env connect.Env, o options) error {
	s, err := newServer(env, o)
	if err != nil {
		return err
	}
	defer s.client.Close()
	for range s.urls {
		resp, err := s.do(ctx, http.MethodGet, "/", nil)
		if err != nil {
			return err
		}
		// A user who may only write is not allowed to see this page, and a server without modules lacks it.
		if err := resp.Err(); err != nil && resp.Status != http.StatusForbidden && resp.Status != http.StatusMethodNotAllowed {
			return err
		}
		s.rotate()
	}
	if env.Config.String("transforms") != "" { // they may rename the topics
		return nil
	}
	var problems []error
	for _, topic := range env.Config.List("topics") {
		index, err := o.indexOf(topic)
		if err == nil {
			err = s.checkRights(ctx, index, neededRights(env.Config, o))
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

func neededRights(c connect.Config, o options) []string {
	switch {
	case o.stream != "":
		return []string{"create_doc"}
	case c.String("behavior.on.null.values") == "delete":
		return []string{"index", "delete"}
	}
	return []string{"index"}
}

// checkRights uses an API of Elasticsearch's security module. Servers without it pass.
func (s *server) checkRights(ctx context.Context, index string, rights []string) error {
	question, err := json.Marshal(map[string]any{"index": []any{map[string]any{"names": []string{index}, "privileges": rights}}})
	if err != nil {
		return err
	}
	resp, err := s.do(ctx, http.MethodGet, "/_security/user/_has_privileges", question)
	if err != nil {
		return err
	}
	var answer struct{ Index map[string]map[string]bool }
	if resp.Err() != nil || json.Unmarshal(resp.Body, &answer) != nil {
		return nil
	}
	for _, right := range rights {
		if granted, answered := answer.Index[index][right]; answered && !granted {
			return fmt.Errorf("the user lacks the privilege %s on the index %s", right, index)
		}
	}
	return nil
}
