package openid

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/security/sasl"
)

// maxKeySetBytes is the size of the largest document with keys.
const maxKeySetBytes = 1 << 20

// keysContext returns the context with which the library fetches the provider's keys.
func (p *Provider) keysContext() context.Context {
	web := *p.web
	web.Transport = usableKeys{p.web.Transport}

	return oidc.ClientContext(context.Background(), &web)
}

// usableKeys passes on the keys that a broker would use. The library refuses the whole set for one key or certificate that it
// cannot parse.
type usableKeys struct{ next http.RoundTripper }

func (u usableKeys) RoundTrip(q *http.Request) (*http.Response, error) {
	response, err := u.next.RoundTrip(q)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	defer response.Body.Close()

	document, err := text.ReadAll(response.Body, maxKeySetBytes)
	if err != nil {
		return nil, err
	}
	set, _, err := sasl.ParseKeys(document) // the brokers log the other keys
	if err != nil {
		return nil, err
	}

	usable, err := json.Marshal(set)
	if err != nil {
		return nil, err
	}

	response.Body = io.NopCloser(bytes.NewReader(usable))
	response.ContentLength = int64(len(usable))
	return response, nil
}
