package connecttls

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// The patterns are for text in lower case.
const (
	// securityNames match the names of settings for encryption, certificates, authentication, rights and the route to a server.
	securityNames = `ssl|tls|https|cert|trust|key.?store|cipher|crypt|secure|security|verif|\bcrl\b|` +
		`channel.?binding|public.?key|` +
		`auth($|[^o]|oriz)|sasl|jaas|gss|kerberos|krb|keytab|principal|credential|session.?token|role.?arn|` +
		`\b(ssea?|kms|acl|sts|ssh)\b|proxy|socket.?factory`
	// harmlessNames match the security names that only tune a connection, or belong to one that no connector here
	// makes.
	harmlessNames = `^(confluent|reporter|signal|database\.history|schema\.history)\.|` +
		`(manager\.algorithm|random\.implementation|timeout|\.ms|\.seconds|\.capacity)$|(class|loss|access|address|process)l`
	// negativeNames match the settings for which false asks for more security.
	negativeNames = `disable|skip|ignore|allow|fallback|insecure|unsafe|trust.?(all|server|self)|no.?(verif|ssl|tls)|optional`
	// offValues match the values that turn a setting off.
	offValues = `^(|false|no|off|0|none|disabled?|plaintext)$`
	// secureValues ask for TLS under any name.
	secureValues = `^((sasl_)?ssl|tls|https|mqtts|amqps(://.*)?)$`
)

var patterns = sync.OnceValue(func() (p struct{ security, harmless, negative, off, secure *regexp.Regexp }) {
	p.security = regexp.MustCompile(securityNames)
	p.harmless = regexp.MustCompile(harmlessNames)
	p.negative = regexp.MustCompile(negativeNames)
	p.off = regexp.MustCompile(offValues)
	p.secure = regexp.MustCompile(secureValues)
	return p
})

// ConcernsSecurity reports whether the name of a key or a parameter, in any letter case, is about encryption,
// authentication or rights.
func ConcernsSecurity(name string) bool {
	name = strings.ToLower(name)
	return patterns().security.MatchString(name) && !patterns().harmless.MatchString(name)
}

// Demands reports whether a setting asks for some kind of security, so that it would be unsafe to ignore.
func Demands(name, value string) bool {
	p := patterns()
	name = strings.ToLower(name)
	value = strings.ToLower(strings.TrimSpace(value))

	switch {
	case p.harmless.MatchString(name), value == "":
		return false
	case p.security.MatchString(name):
		return !p.off.MatchString(value) || p.negative.MatchString(name)
	}
	return p.secure.MatchString(value)
}

// RefuseDemands is a [connect.Definition.CheckUndefined] that refuses the keys for which [Demands] is true.
func RefuseDemands(name, value string) (used bool, err error) {
	if Demands(name, value) {
		return false, errors.New("the key is unknown, and the connection could be less secure without it; " +
			"check its spelling and letter case with klamm connect plugins CLASS, or remove it")
	}
	return false, nil
}

// RefuseQuery returns an error if the query of a URL demands security. Call it for a URL whose query the connector ignores.
func RefuseQuery(query string) error {
	for _, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == ';' }) {
		name, value, _ := strings.Cut(pair, "=")
		if Demands(name, cmp.Or(value, "true")) {
			return fmt.Errorf("the parameter %s is not supported; choose TLS with the URL's scheme", name)
		}
	}
	return nil
}
