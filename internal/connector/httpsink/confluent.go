// Package httpsink has the sinks that send records to an HTTP endpoint, with the class names and keys of Confluent's and Aiven's
// connectors.
package httpsink

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// Confluent is the sink with Confluent's keys.
type Confluent struct{}

// Definition implements connect.Connector.
func (Confluent) Definition() connect.Definition {
	keys := []connect.Key{
		{Name: "http.api.url", Required: true, Importance: connect.High, Doc: urlDoc},
		{Name: "request.method", Default: "POST", Values: []string{"POST", "PUT", "PATCH"}, Doc: "The method of the requests."},
		{Name: "headers", Type: connect.KeyPassword, Doc: "Headers for each request, such as Content-Type:text/csv|X-Key:abc."},
		{Name: "sensitive.headers", Type: connect.KeyPassword, Doc: "More headers, in the same form."},
		{Name: "header.separator", Default: "|", Doc: "The text between two headers."},
		{Name: "request.body.format", Default: "string", Values: []string{"string", "json"}, Doc: "json makes each body valid JSON."},
		{Name: "batch.max.size", Type: connect.KeyInt, Default: "1", Validate: connect.AtLeast(1), Doc: "The most records in a request."},
		{Name: "batch.json.as.array", Type: connect.KeyBoolean, Default: "true", Doc: "Whether a single JSON record is in an array too."},
		{Name: "batch.prefix", KeepSpace: true, Doc: "The text before the records of a request."},
		{Name: "batch.separator", KeepSpace: true, Default: ",", Doc: "The text between two records."},
		{Name: "batch.suffix", KeepSpace: true, Doc: "The text after the records of a request."},
		{Name: "behavior.on.null.values", Default: "auto", Values: []string{"auto", "ignore", "log", "delete", "fail"},
			Doc: "What a tombstone does. delete sends a DELETE request, and fail treats it as a bad record. " +
				"auto deletes what a PUT or a PATCH to a URL with ${key} has written, and otherwise stops the task."},
		{Name: "behavior.on.error", Default: "fail", Unsupported: "set errors.tolerance=all to skip refused records"},
		{Name: "retry.on.status.codes", Doc: "Statuses to retry max.retries times, such as 404,409-412. Outages are always retried."},
		{Name: "max.retries", Type: connect.KeyInt, Default: "10", Validate: connect.AtLeast(0), Doc: "See retry.on.status.codes."},
		{Name: "http.connect.timeout.ms", Type: connect.KeyInt, Default: "30000", Doc: "How long connecting may take."},
		{Name: "http.request.timeout.ms", Type: connect.KeyInt, Default: "30000", Doc: "How long a request may take."},
		{Name: "auth.type", Default: "NONE", Values: []string{"NONE", "BASIC", "OAUTH2"}, Importance: connect.High, Doc: "How to log in."},
		{Name: "connection.user", Doc: "The user name for BASIC."},
		{Name: "connection.password", Type: connect.KeyPassword, Doc: "The password for BASIC."},
		{Name: "oauth2.client.headers", Type: connect.KeyPassword, Doc: "Headers for the request for a token."},
		{Name: "oauth2.client.header.separator", Default: "|", Doc: "The text between two such headers."},
		{Name: "oauth2.jwt.enabled", Type: connect.KeyBoolean, Default: "false", Unsupported: "log in with a client secret"},
		{Name: "regex.patterns", Unsupported: "change the records with transforms"},
		{Name: "batch.key.pattern", Unsupported: "a request holds consecutive records that have the same URL"},
	}
	ignored := connect.NoEffect("retry.backoff.ms", "https.host.verifier.enabled")
	return connect.Definition{
		Class:          "io.confluent.connect.http.HttpSinkConnector",
		Keys:           slices.Concat(keys, confluentOAuth.keys(), confluentTLS.Keys(), confluentProxy.Keys(), unavailable.Keys(), ignored),
		CheckUndefined: connecttls.RefuseDemands,
		Validate: func(c connect.Config) error {
			_, err := confluentOptions(c)
			return err
		},
	}
}

// OpenSink implements connect.Sink.
func (Confluent) OpenSink(_ context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	return openTask(env, confluentOptions)
}

// Check implements connect.Checker.
func (Confluent) Check(ctx context.Context, env connect.Env) error {
	return check(ctx, env, confluentOptions)
}

var (
	confluentTLS   = connecttls.Names{Prefix: "https."}
	confluentProxy = httpclient.ProxyNames{
		Host: "http.proxy.host", Port: "http.proxy.port", User: "http.proxy.user", Password: "http.proxy.password",
	}
	confluentOAuth = oauthNames{url: "oauth2.token.url", mode: "oauth2.client.auth.mode", property: "oauth2.token.property"}
)

func confluentOptions(c connect.Config) (options, error) {
	o := options{
		url:    c.String("http.api.url"),
		method: c.String("request.method"),
		header: http.Header{},
		tls:    confluentTLS,
		client: httpclient.Options{
			Proxy:          confluentProxy.URL(c),
			ConnectTimeout: c.Millis("http.connect.timeout.ms"),
			Timeout:        c.Millis("http.request.timeout.ms"),
		},
		format: format{
			encoder:   connectjson.Encoder{NumericDecimals: true},
			prefix:    c.String("batch.prefix"),
			separator: c.String("batch.separator"),
			suffix:    c.String("batch.suffix"),
		},
		batchSize:  int(c.Int("batch.max.size")),
		onNull:     c.String("behavior.on.null.values"),
		maxRetries: int(c.Int("max.retries")),
	}

	// Only then is the URL certain to name the record's resource, and not a collection or an action.
	if o.onNull == "auto" && o.method != http.MethodPost && strings.Contains(o.url, "${key}") {
		o.onNull = "delete"
	}

	problems := []error{o.checkURL(c, "http.api.url")}
	addHeaders := func(to http.Header, key, separatorKey string) {
		problems = append(problems, parseHeaders(to, key, strings.Split(c.String(key), cmp.Or(c.String(separatorKey), "|"))))
	}
	addHeaders(o.header, "headers", "header.separator")
	addHeaders(o.header, "sensitive.headers", "header.separator")
	if c.String("request.body.format") == "json" {
		o.format.json = true
		if o.format.prefix+o.format.suffix == "" && (o.batchSize > 1 || c.Bool("batch.json.as.array")) {
			o.format.prefix, o.format.suffix = "[", "]"
		}
		o.header.Set("Content-Type", cmp.Or(o.header.Get("Content-Type"), "application/json"))
	}
	switch c.String("auth.type") {
	case "BASIC":
		problems = append(problems, require(c, "auth.type=BASIC", "connection.user"))
		o.header.Set("Authorization", httpclient.Basic(c.String("connection.user"), c.String("connection.password")))
	case "OAUTH2":
		var err error
		o.oauth, err = confluentOAuth.parse(c)
		problems = append(problems, err)
		addHeaders(o.oauth.header, "oauth2.client.headers", "oauth2.client.header.separator")
	}
	var err error
	o.retried, err = parseStatuses("retry.on.status.codes", c.List("retry.on.status.codes"))
	return o, errors.Join(append(problems, err)...)
}
