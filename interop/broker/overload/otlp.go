//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// startOTLP creates the source, and waits until it stores a span.
func startOTLP(ctx context.Context, n *node) error {
	config := map[string]string{"connector.class": "OtlpSource", "listeners": "http://" + address(otlpPort)}
	if err := succeeded(request(http.MethodPut, connectPort, "/connectors/otlp/config", config)(ctx, n)); err != nil {
		return err
	}

	first := export(1, nil)
	return launcher.Retry(ctx, func() error { return succeeded(first(ctx, n)) })
}

func otlpKinds() []kind {
	var attributes []byte
	for i := range 20 {
		pair := slices.Concat(field(1, fmt.Append(nil, "http.attribute", i)), field(2, field(1, []byte("a value"))))
		attributes = append(attributes, field(9, pair)...)
	}
	name := field(5, bytes.Repeat([]byte{1}, 60<<20))
	events := bytes.Repeat(field(11, field(2, []byte("e"))), 240_000)

	return []kind{
		{name: "otlp-collectors", send: exporters(4, retrying(export(8192, attributes))), small: true},
		{name: "otlp-largest-bodies", send: exporters(16, export(1, name))},
		{name: "otlp-most-values", send: export(1, events)},
	}
}

func field(number protowire.Number, data []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), data)
}

// export returns a sender of copies of a span, compressed with zstd.
func export(copies int, span []byte) sender {
	encoder, _ := zstd.NewWriter(nil) // only options can fail
	body := encoder.EncodeAll(field(1, field(2, bytes.Repeat(field(2, span), copies))), nil)
	url := "http://" + address(otlpPort) + "/v1/traces"

	return func(ctx context.Context, _ *node) (string, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return "", err
		}
		r.Header.Set("Content-Type", "application/x-protobuf")
		r.Header.Set("Content-Encoding", "zstd")

		response, err := http.DefaultClient.Do(r)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()

		text, err := io.ReadAll(response.Body)
		if response.StatusCode == http.StatusOK {
			return "", err
		}
		return fmt.Sprintf("%d %q", response.StatusCode, text), err
	}
}

// retrying sends again after status 503, as an exporter does.
func retrying(send sender) sender {
	return func(ctx context.Context, n *node) (string, error) {
		for {
			refusal, err := send(ctx, n)
			if !strings.HasPrefix(refusal, "503") {
				return refusal, err
			}
			time.Sleep(time.Second)
		}
	}
}

// exporters sends a request several times at once, and returns one of the refusals.
func exporters(count int, send sender) sender {
	return func(ctx context.Context, n *node) (string, error) {
		refusals := make([]string, count)
		errs := make([]error, count)

		var sending sync.WaitGroup
		for i := range count {
			sending.Go(func() { refusals[i], errs[i] = send(ctx, n) })
		}
		sending.Wait()

		return slices.Max(refusals), errors.Join(errs...)
	}
}
