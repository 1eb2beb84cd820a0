package sasl

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/jaas"
	"github.com/klamm/klamm/internal/security/scram"
)

// The keys that this package obeys.
const (
	KeyMechanisms   = "sasl.enabled.mechanisms"
	KeyJAAS         = "sasl.jaas.config"
	keyInterBroker  = "sasl.mechanism.inter.broker.protocol"
	keyController   = "sasl.mechanism.controller.protocol"
	keyMaxReceive   = "sasl.server.max.receive.size"
	keyFailureDelay = "connection.failed.authentication.delay.ms"
	keyMaxReauth    = "connections.max.reauth.ms"

	keyService    = "sasl.kerberos.service.name"
	keyShortNames = "sasl.kerberos.principal.to.local.rules"

	KeyJWKS      = "sasl.oauthbearer.jwks.endpoint.url"
	keyRefresh   = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
	keyRetry     = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"
	keyMostRetry = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"
	keyAudience  = "sasl.oauthbearer.expected.audience"
	keyAnyone    = "sasl.oauthbearer.allow.unverified.audience"
	keyIssuer    = "sasl.oauthbearer.expected.issuer"
	keyAnyIssuer = "sasl.oauthbearer.allow.unverified.issuer"
	keySkew      = "sasl.oauthbearer.clock.skew.seconds"
	keySubject   = "sasl.oauthbearer.sub.claim.name"
	KeyGroups    = "klamm.sasl.oauthbearer.groups.claim.name"
)

// ConfigKeys returns the keys for SASL that this package obeys.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: KeyMechanisms, Scope: config.Broker, Kind: config.List, Default: "GSSAPI",
			Doc: "The SASL mechanisms that clients may use: GSSAPI for Kerberos, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER."},
		{Name: KeyJAAS, Scope: config.Broker, Kind: config.Password, Null: true, Sensitive: true,
			Doc: "A line of JAAS configuration with the users of a mechanism, and the one that this node has at other nodes. It is set for a listener and a mechanism, as in listener.name.LISTENER.plain.sasl.jaas.config."},
		{Name: keyInterBroker, Scope: config.Broker, Kind: config.String, Default: "GSSAPI",
			Doc: "The SASL mechanism with which this node logs in at brokers."},
		{Name: keyController, Scope: config.Broker, Kind: config.String, Default: "GSSAPI",
			Doc: "The SASL mechanism with which this node logs in at controllers."},
		{Name: keyMaxReceive, Scope: config.Broker, Kind: config.Int, Default: "524288",
			Doc: "The maximum size of a request before the client has authenticated, in bytes."},
		{Name: keyFailureDelay, Scope: config.Broker, Kind: config.Int, Default: "100", Check: config.NotNegative(),
			Doc: "How long the response to a failed login is held back, in milliseconds, so that passwords cannot be guessed quickly."},
		{Name: keyMaxReauth, Scope: config.Broker, Kind: config.Long, Default: "0",
			Doc: "How long a client may stay connected before it must authenticate again, in milliseconds; 0 means forever."},
		{Name: keyService, Scope: config.Broker, Kind: config.String, Null: true,
			Doc: "The first part of the Kerberos principals of the other nodes, such as kafka."},
		{Name: keyShortNames, Scope: config.Broker, Kind: config.List, Default: "DEFAULT",
			Doc:   "Rules that make the names of principals from names in Kerberos. DEFAULT keeps the first part of names in the default realm.",
			Check: func(v string) error { _, err := auth.ParseShortNames(config.SplitList(v), ""); return err }},
		{Name: KeyJWKS, Scope: config.Broker, Kind: config.String, Null: true,
			Doc: "The URL of the OAuth provider's keys (JWKS): https, http or file."},
		{Name: keyRefresh, Scope: config.Broker, Kind: config.Long, Default: "3600000", Check: config.AtLeast(1000),
			Doc: "How often the keys of the OAuth provider are fetched, in milliseconds."},
		{Name: keyRetry, Scope: config.Broker, Kind: config.Long, Default: "100", Check: config.AtLeast(1),
			Doc: "The first wait between attempts to fetch the keys of the OAuth provider, in milliseconds."},
		{Name: keyMostRetry, Scope: config.Broker, Kind: config.Long, Default: "10000", Check: config.AtLeast(1),
			Doc: "The longest wait between attempts to fetch the keys of the OAuth provider, in milliseconds."},
		{Name: keyAudience, Scope: config.Broker, Kind: config.List, Default: "",
			Doc: "The accepted audiences; a token must name one of them."},
		{Name: keyAnyone, Scope: config.Broker, Kind: config.Boolean, Default: "false",
			Doc: "Whether tokens for any audience are accepted, if none is expected."},
		{Name: keyIssuer, Scope: config.Broker, Kind: config.String, Null: true,
			Doc: "The issuer that tokens must name."},
		{Name: keyAnyIssuer, Scope: config.Broker, Kind: config.Boolean, Default: "false",
			Doc: "Whether tokens of any issuer are accepted, if none is expected."},
		{Name: keySkew, Scope: config.Broker, Kind: config.Int, Default: "30", Check: config.NotNegative(),
			Doc: "The allowed difference between the clocks of the OAuth provider and the broker, in seconds."},
		{Name: keySubject, Scope: config.Broker, Kind: config.String, Default: "sub",
			Doc: "The name of the claim that contains the user's name."},
		{Name: KeyGroups, Scope: config.Broker, Kind: config.String, Null: true, Since: "0.6",
			Doc: "The name of the claim that contains the user's groups, such as groups or realm_access.roles. " +
				"Without it, ACLs for Group:NAME apply to nobody."},
	}
}

// Values returns the value of a key for a listener, or "" if it is not set. If mechanism is not empty, a value for that mechanism
// counts more, and sasl.jaas.config has no other.
type Values func(mechanism, key string) string

// PerMechanism reports whether a key can have a value for one mechanism: listener.name.LISTENER.MECHANISM.KEY.
func PerMechanism(key string) bool {
	return key == KeyJAAS || key == keyMaxReauth || IsOAuthKey(key) || strings.HasPrefix(key, "sasl.kerberos.")
}

// IsOAuthKey reports whether a key belongs to the mechanism OAUTHBEARER.
func IsOAuthKey(key string) bool {
	return key == KeyGroups || strings.HasPrefix(key, "sasl.oauthbearer.")
}

// Mechanisms returns the mechanisms of a listener: those that clients may use, and those with which a node would log in at it.
func Mechanisms(value Values) []string {
	return append(config.SplitList(value("", KeyMechanisms)), value("", keyInterBroker), value("", keyController))
}

// Dialer returns the account that a node has at the others, by the values of a listener that nodes use. The error names the key and
// a remedy.
func Dialer(value Values, controllers bool) (Account, error) {
	key := keyInterBroker
	if controllers {
		key = keyController
	}
	a := Account{Mechanism: value("", key)}
	if _, ok := scram.Parse(a.Mechanism); !ok && a.Mechanism != Plain && a.Mechanism != GSSAPI {
		return a, fmt.Errorf("%s=%s: nodes cannot log in with this mechanism; write %s=%s", key, a.Mechanism, key, Plain)
	}
	m, err := module(value, a.Mechanism)
	if err != nil {
		return a, err
	}
	if a.Mechanism == GSSAPI {
		return gssAccount(value, m)
	}
	if a.User, a.Password = m.Options["username"], m.Options["password"]; a.User == "" || a.Password == "" {
		return a, fmt.Errorf(`%s has no username and password, with which this node logs in at the others; add username="NAME" password="..."`, jaasKey(a.Mechanism))
	}
	return a, nil
}

// gssAccount returns the account that a node has at others with GSSAPI.
func gssAccount(value Values, m jaas.Module) (Account, error) {
	a := Account{Mechanism: GSSAPI}
	k, err := kerberosFrom(value, m)
	if err != nil {
		return a, err
	}
	name, realm, _ := strings.Cut(k.Principal, "@")
	parts := strings.Split(name, "/")
	option, service := m.Options["serviceName"], value(GSSAPI, keyService)
	if option != "" && service != "" && option != service {
		return a, fmt.Errorf("%s=%s, but serviceName is %s in %s; remove one", keyService, service, option, jaasKey(GSSAPI))
	}
	a.Kerberos = Ticketing{Principal: k.Principal, Keytab: k.Keytab, Service: cmp.Or(option, service, parts[0])}
	p, err := k.Names.Principal(parts, realm)
	a.User = p.Name
	return a, err
}

// OptionsFrom returns the Options of a listener by its values. The error names the key and a remedy.
func OptionsFrom(value Values) (Options, error) {
	o := Options{Mechanisms: config.SplitList(value("", KeyMechanisms)), Passwords: map[string]string{}, MaxSession: map[string]time.Duration{}}
	if len(o.Mechanisms) == 0 {
		return o, fmt.Errorf("%s is empty, so nobody could log in; write %s=%s", KeyMechanisms, KeyMechanisms, scram.SHA512)
	}
	for i, name := range o.Mechanisms {
		if _, ok := scram.Parse(name); !ok && name != Plain && name != OAuthBearer && name != GSSAPI {
			return o, fmt.Errorf("%s=%s: Klamm does not support this mechanism; write %s=%s, or %s, %s, %s or %s",
				KeyMechanisms, name, KeyMechanisms, scram.SHA512, scram.SHA256, Plain, OAuthBearer, GSSAPI)
		}
		if slices.Contains(o.Mechanisms[:i], name) {
			return o, fmt.Errorf("%s: %s is listed twice; remove one", KeyMechanisms, name)
		}
		m, err := module(value, name)
		if err != nil {
			return o, err
		}
		if name == Plain {
			for option, password := range m.Options {
				if user, ok := strings.CutPrefix(option, "user_"); ok && user != "" {
					o.Passwords[user] = password
				}
			}
			if len(o.Passwords) == 0 {
				return o, fmt.Errorf(`%s names no user, so nobody could log in with PLAIN; write org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME="PASSWORD";`, jaasKey(name))
			}
		}
		if name == GSSAPI {
			if o.Kerberos, err = kerberosFrom(value, m); err != nil {
				return o, err
			}
		}
		if name == OAuthBearer {
			if o.OAuth, err = oauthFrom(value, m); err != nil {
				return o, err
			}
		}
		n, err := strconv.ParseInt(value(name, keyMaxReauth), 10, 64)
		if err != nil {
			return o, fmt.Errorf("%s: %w", keyMaxReauth, err)
		}
		if n > 0 && n < int64(100*365*24*time.Hour/time.Millisecond) {
			o.MaxSession[name] = time.Duration(n) * time.Millisecond
		}
	}
	receive, err := strconv.Atoi(value("", keyMaxReceive))
	delay, err2 := strconv.Atoi(value("", keyFailureDelay))
	o.MaxRequest, o.FailureDelay = receive, time.Duration(delay)*time.Millisecond
	return o, errors.Join(err, err2)
}

// kerberosFrom returns whose tickets a listener accepts.
func kerberosFrom(value Values, m jaas.Module) (Kerberos, error) {
	k := Kerberos{Principal: m.Options["principal"], Keytab: strings.TrimPrefix(m.Options["keyTab"], "FILE:")}
	if k.Principal == "" || k.Keytab == "" {
		return k, fmt.Errorf(`%s names no principal and keytab, so nobody could log in with GSSAPI; write com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="/etc/kafka.keytab" principal="kafka/HOST@REALM"; or write %s=%s`,
			jaasKey(GSSAPI), KeyMechanisms, scram.SHA512)
	}
	c, err := kerberosConfig()
	if err != nil {
		return k, err
	}
	_, realm, ok := strings.Cut(k.Principal, "@")
	if k.Skew = c.LibDefaults.Clockskew; !ok {
		if realm = c.LibDefaults.DefaultRealm; realm == "" {
			return k, fmt.Errorf("%s: the principal %s has no realm, and krb5.conf has no default_realm; write %s@REALM", jaasKey(GSSAPI), k.Principal, k.Principal)
		}
		k.Principal += "@" + realm
	}
	k.Names, err = auth.ParseShortNames(config.SplitList(value(GSSAPI, keyShortNames)), cmp.Or(c.LibDefaults.DefaultRealm, realm))
	if err != nil {
		err = fmt.Errorf("%s: %w", keyShortNames, err)
	}
	return k, err
}

// oauthFrom returns which tokens a listener accepts.
func oauthFrom(values Values, m jaas.Module) (OAuth, error) {
	value := func(key string) string { return values(OAuthBearer, key) }
	o := OAuth{
		URL:       value(KeyJWKS),
		Issuer:    value(keyIssuer),
		Audiences: config.SplitList(value(keyAudience)),
		Subject:   value(keySubject),
		Groups:    value(KeyGroups),
		Options:   m.Options,
	}
	var n [4]int64
	for i, key := range []string{keySkew, keyRefresh, keyRetry, keyMostRetry} {
		var err error
		if n[i], err = strconv.ParseInt(value(key), 10, 64); err != nil {
			return o, fmt.Errorf("%s: %w", key, err)
		}
	}
	o.Skew, o.Refresh, o.Retry, o.MostRetry = time.Duration(n[0])*time.Second, time.Duration(n[1])*time.Millisecond, time.Duration(n[2])*time.Millisecond, time.Duration(n[3])*time.Millisecond
	u, err := url.Parse(o.URL)
	switch {
	case err != nil || !slices.Contains([]string{"https", "http", "file"}, u.Scheme):
		return o, fmt.Errorf("%s is not set, or no URL, but %s needs the keys of the OAuth provider; write %s=https://PROVIDER/KEYS",
			KeyJWKS, OAuthBearer, KeyJWKS)
	case o.Issuer == "" && !strings.EqualFold(value(keyAnyIssuer), "true"):
		return o, fmt.Errorf("%s is not set, so tokens of any issuer would be accepted; set it, or write %s=true if you want that", keyIssuer, keyAnyIssuer)
	case len(o.Audiences) == 0 && !strings.EqualFold(value(keyAnyone), "true"):
		return o, fmt.Errorf("%s is not set, so tokens for other services would be accepted; set it, or write %s=true if you want that", keyAudience, keyAnyone)
	}
	return o, nil
}

// jaasKey names the key with the users of a mechanism, for messages.
func jaasKey(mechanism string) string {
	return "listener.name.LISTENER." + strings.ToLower(mechanism) + "." + KeyJAAS
}

// module returns the login module of a mechanism. Its class must be the one that Kafka has for the mechanism, as Klamm loads none.
func module(value Values, mechanism string) (jaas.Module, error) {
	m, err := jaas.Parse(value(mechanism, KeyJAAS))
	if err != nil {
		return m, fmt.Errorf("%s: %w", jaasKey(mechanism), err)
	}
	want := jaas.Class(mechanism)
	if class := cmp.Or(m.Class, want); class != want {
		return m, fmt.Errorf("%s: %s is a Java class, which Klamm cannot load; write %s", jaasKey(mechanism), class, want)
	}
	return m, nil
}
