package openid

import (
	"context"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/klamm/klamm/internal/security/sasl"
)

// verifier fetches the provider's keys as a broker does. The library would refuse the whole set for one key or certificate
// that it cannot parse, and report an outage as a wrong signature.
func (p *Provider) verifier(ctx context.Context, d *discovery) (*oidc.IDTokenVerifier, error) {
	document, err := sasl.DownloadKeys(ctx, p.web, d.keysURL)
	if err != nil {
		return nil, err
	}
	set, _, err := sasl.ParseKeys(document) // the brokers log the other keys
	if err != nil {
		return nil, err
	}

	var keys oidc.StaticKeySet
	for _, key := range set.Keys {
		keys.PublicKeys = append(keys.PublicKeys, key.Key)
	}
	return oidc.NewVerifier(p.o.Issuer, &keys, &oidc.Config{ClientID: p.o.ClientID, SupportedSigningAlgs: d.algorithms}), nil
}

// lacksPublicKey reports whether an algorithm signs with a shared secret, or not at all.
func lacksPublicKey(algorithm string) bool {
	return algorithm == "none" || strings.HasPrefix(algorithm, "HS")
}
