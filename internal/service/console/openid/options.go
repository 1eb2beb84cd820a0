package openid

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
)

const (
	// KeyIssuer is the key that turns the login on.
	KeyIssuer = "oidc.issuer.url"

	// KeyRequired is the key that turns the other ways to log in off.
	KeyRequired = "oidc.required"

	keyClientID   = "oidc.client.id"
	keyToken      = "oidc.token"
	keyParameters = "oidc.parameter."

	offlineAccess = "offline_access"
)

// Options say how the console is registered at a provider.
type Options struct {
	// Issuer is the provider's URL, or empty if there is none.
	Issuer   string
	ClientID string
	// ClientSecret is empty for a public client.
	ClientSecret string
	// Scopes are asked for as they are. Without any, the scopes depend on the provider.
	Scopes []string
	// Required refuses passwords and pasted tokens.
	Required bool
	// SendIDToken gives the brokers the ID token instead of the access token.
	SendIDToken bool
	// Parameters are added to the authorization request.
	Parameters map[string]string
	// SSL holds Kafka's ssl keys for requests to the provider.
	SSL map[string]string
}

// NewOptions returns the defaults.
func NewOptions() Options {
	o := Options{Parameters: map[string]string{}, SSL: map[string]string{}}
	o.Keys().SetDefaults()
	return o
}

// Keys returns the keys that set the options.
func (o *Options) Keys() service.Keys {
	return service.Keys{
		{
			Name: KeyIssuer, Since: "0.6",
			Doc: "The issuer of an OpenID Connect provider at which users log in.",
			Set: service.SetParsed(&o.Issuer, parseIssuer),
		},
		{
			Name: keyClientID, Since: "0.6",
			Doc: "The console's client id at that provider.",
			Set: service.SetText(&o.ClientID),
		},
		{
			Name: "oidc.client.secret", Kind: config.Password, Since: "0.6",
			Doc: "The secret of that client, unless it is a public one.",
			Set: service.SetText(&o.ClientSecret),
		},
		{
			Name: "oidc.scopes", Kind: config.List, Since: "0.6",
			Doc: "The scopes to ask for. If not set, they are openid, profile and offline_access, " +
				"which is left out if the provider's list of scopes lacks it.",
			Set: service.SetParsed(&o.Scopes, parseScopes),
		},
		{
			Name: KeyRequired, Kind: config.Boolean, Default: "false", Since: "0.7",
			Doc: "Whether everybody must log in at the provider. The console then refuses passwords and pasted tokens.",
			Set: service.SetParsed(&o.Required, service.ParseBool),
		},
		{
			Name: keyToken, Default: "access", Allowed: "access or id", Since: "0.6",
			Doc: "Which of the user's tokens the brokers get. Choose id if the provider's access tokens are not JWTs.",
			Set: service.SetParsed(&o.SendIDToken, isIDToken),
		},
		{
			Name: keyParameters + "*", Since: "0.6",
			Doc: "A further parameter of the authorization request, such as audience, resource or prompt.",
			Set: o.setParameter,
		},
		{
			Name: "oidc.ssl.*", Members: service.NamesAfter("ssl.", client.PropertyNames), Since: "0.6",
			Doc: "An ssl setting for requests to the provider, such as oidc.ssl.truststore.location.",
			Set: service.SetEntry(o.SSL, "oidc."),
		},
	}
}

// IsSet reports whether any option names a provider or a client.
func (o *Options) IsSet() bool {
	return o.Issuer+o.ClientID+o.ClientSecret != "" || len(o.Parameters)+len(o.SSL) > 0 || o.Required
}

// scopesFor returns the scopes to ask of a provider that has published these. Google refuses a login that asks for
// offline_access, and most others send no refresh token without it.
func (o *Options) scopesFor(published []string) []string {
	switch {
	case len(o.Scopes) > 0:
		return o.Scopes
	case len(published) > 0 && !slices.Contains(published, offlineAccess):
		return []string{"openid", "profile"}
	default:
		return []string{"openid", "profile", offlineAccess}
	}
}

func (o *Options) setParameter(key, value string) error {
	const own = "client_id code_challenge code_challenge_method nonce redirect_uri response_mode response_type scope state"

	name := strings.TrimPrefix(key, keyParameters)
	if slices.Contains(strings.Fields(own), name) {
		return errors.New("the console chooses this parameter itself; remove it")
	}

	o.Parameters[name] = value
	return nil
}

func parseIssuer(text string) (string, error) {
	if text == "" {
		return "", nil
	}

	u, err := url.Parse(text)
	isWeb := err == nil && u.Host != "" && (u.Scheme == "https" || u.Scheme == "http")
	if !isWeb || u.User != nil || u.RawQuery != "" || strings.Contains(u.Path, "/.well-known/") {
		return "", errors.New("expected the claim iss of the provider's tokens, such as https://id.example.com/realms/main")
	}
	return text, nil
}

// parseScopes also splits at spaces, as providers' manuals write scopes.
func parseScopes(text string) ([]string, error) {
	return withOpenID(strings.Fields(strings.ReplaceAll(text, ",", " "))), nil
}

func withOpenID(scopes []string) []string {
	if slices.Contains(scopes, "openid") {
		return scopes
	}

	return slices.Insert(scopes, 0, "openid")
}

func isIDToken(text string) (bool, error) {
	if text != "access" && text != "id" {
		return false, fmt.Errorf("%q is not access or id", text)
	}

	return text == "id", nil
}
