package httpsink

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// Aiven is the sink with Aiven's keys.
type Aiven struct{}

// Definition implements connect.Connector.
func (Aiven) Definition() connect.Definition {
	const standardGrant = "only the standard form of the client credentials grant is sent"
	keys := []connect.Key{
		{Name: "http.url", Required: true, Importance: connect.High, Doc: urlDoc},
		{Name: "http.authorization.type", Default: "none", Values: []string{"none", "static", "oauth2"}, Importance: connect.High,
			Doc: "How to log in."},
		{Name: "http.headers.authorization", Type: connect.KeyPassword, Doc: "The Authorization header for static."},
		{Name: "http.headers.content.type", Doc: "The Content-Type header."},
		{Name: "http.headers.additional", Type: connect.KeyPassword, Doc: "More headers, such as X-Key:abc,X-Team:sales."},
		{Name: "http.timeout", Type: connect.KeyInt, Default: "30", Validate: connect.AtLeast(1), Doc: "How many seconds a request may take."},
		{Name: "batching.enabled", Type: connect.KeyBoolean, Default: "false", Doc: "Whether a request holds several records."},
		{Name: "batch.max.size", Type: connect.KeyInt, Default: "500", Validate: connect.AtLeast(1), Doc: "The most records in a batch."},
		{Name: "batch.prefix", KeepSpace: true, Doc: "The text before the records of a batch."},
		{Name: "batch.separator", KeepSpace: true, Default: "\n", Doc: "The text between two records; a newline by default."},
		{Name: "batch.suffix", KeepSpace: true, Default: "\n", Doc: "The text after the records of a batch; a newline by default."},
		{Name: "decimal.format", Default: "BASE64", Values: []string{"BASE64", "NUMERIC"}, Doc: "How to write decimals."},
		{Name: "replace.null.with.default", Type: connect.KeyBoolean, Default: "false", Doc: "Whether a field's default replaces null."},
		{Name: "http.ssl.trust.all.certs", Type: connect.KeyBoolean, Default: "false",
			Unsupported: "put the server's certificate into http.ssl.truststore.location"},
		{Name: "oauth2.grant.type", Default: "client_credentials", Unsupported: standardGrant},
		{Name: "oauth2.request.grant.type.property", Default: "grant_type", Unsupported: standardGrant},
		{Name: "oauth2.request.client.id.property", Default: "client_id", Unsupported: standardGrant},
		{Name: "oauth2.request.client.secret.property", Default: "client_secret", Unsupported: standardGrant},
	}
	ignored := connect.NoEffect("max.retries", "retry.backoff.ms", "kafka.retry.backoff.ms")
	return connect.Definition{
		Class:          "io.aiven.kafka.connect.http.HttpSinkConnector",
		Keys:           slices.Concat(keys, aivenOAuth.keys(), aivenTLS.Keys(), aivenProxy.Keys(), unavailable.Keys(), ignored),
		CheckUndefined: connecttls.RefuseDemands,
		Validate: func(c connect.Config) error {
			_, err := aivenOptions(c)
			return err
		},
	}
}

// OpenSink implements connect.Sink.
func (Aiven) OpenSink(_ context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	return openTask(env, aivenOptions)
}

// Check implements connect.Checker.
func (Aiven) Check(ctx context.Context, env connect.Env) error { return check(ctx, env, aivenOptions) }

var (
	aivenTLS   = connecttls.Names{Prefix: "http."}
	aivenProxy = confluentProxy
	aivenOAuth = oauthNames{
		url: "oauth2.access.token.url", mode: "oauth2.client.authorization.mode", property: "oauth2.response.token.property",
	}
)

func aivenOptions(c connect.Config) (options, error) {
	o := options{
		url:       c.String("http.url"),
		method:    http.MethodPost,
		header:    http.Header{},
		tls:       aivenTLS,
		client:    httpclient.Options{Proxy: aivenProxy.URL(c), Timeout: time.Duration(c.Int("http.timeout")) * time.Second},
		format:    format{encoder: connectjson.Encoder{NumericDecimals: c.String("decimal.format") == "NUMERIC"}},
		batchSize: 1,
		onNull:    "fail",
	}
	if c.Bool("replace.null.with.default") {
		o.format.encoder.Defaults = &connect.Defaults{Remedy: "replace.null.with.default=false"}
	}
	if c.Bool("batching.enabled") {
		o.batchSize = int(c.Int("batch.max.size"))
		o.format.prefix, o.format.separator, o.format.suffix = c.String("batch.prefix"), c.String("batch.separator"), c.String("batch.suffix")
	}
	problems := []error{o.checkURL(c, "http.url"), parseHeaders(o.header, "http.headers.additional", c.List("http.headers.additional"))}
	addHeader := func(name, key string) {
		if value := c.String(key); value != "" {
			problems = append(problems, parseHeaders(o.header, key, []string{name + ":" + value}))
		}
	}
	addHeader("Content-Type", "http.headers.content.type")
	switch c.String("http.authorization.type") {
	case "static":
		problems = append(problems, require(c, "http.authorization.type=static", "http.headers.authorization"))
		addHeader("Authorization", "http.headers.authorization")
	case "oauth2":
		var err error
		o.oauth, err = aivenOAuth.parse(c)
		problems = append(problems, err)
	}
	return o, errors.Join(problems...)
}
