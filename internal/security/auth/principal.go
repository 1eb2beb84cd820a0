package auth

import (
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ParsePrincipals reads super.users: principals such as User:alice, separated by semicolons, because names of certificates
// contain commas.
func ParsePrincipals(value string) (list []Principal, err error) {
	for text := range strings.SplitSeq(value, ";") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		kind, name, ok := strings.Cut(text, ":")
		kind, name = TrimName(kind), TrimName(name)
		if !ok || kind == "" || name == "" {
			return nil, fmt.Errorf("%q is not a principal; write User:NAME, and separate principals with semicolons", text)
		}
		list = append(list, Principal{Type: kind, Name: name})

		// A mapping rule can give a name such spaces, so it counts in both forms.
		if compact := compactSubject(name); compact != name && kind == "User" {
			list = append(list, Principal{Type: kind, Name: compact})
		}
	}
	return list, nil
}

// Mapping makes names of principals from the subjects of certificates (ssl.principal.mapping.rules, KIP-371). The zero value
// uses the whole subject.
type Mapping struct{ rules []mappingRule }

// mappingRule is one rule. A rule without a pattern is DEFAULT.
type mappingRule struct {
	whole   *regexp.Regexp // must match the whole subject
	change  *substitution
	letters func(string) string // to upper or lower case; may be nil
}

// ParseMapping reads rules separated by commas: DEFAULT, or RULE:pattern/replacement/ with L or U at the end for lower or upper
// case. The first rule whose pattern matches the whole subject counts.
func ParseMapping(value string) (Mapping, error) {
	var m Mapping
	for rest := strings.TrimSpace(value); rest != ""; {
		if after, ok := strings.CutPrefix(rest, "DEFAULT"); ok {
			m.rules = append(m.rules, mappingRule{})
			rest = after
		} else if rest[0] != ',' { // Kafka skips an empty rule, too
			after, ok := strings.CutPrefix(rest, "RULE:")
			pattern, after, ok1 := cutSlash(after)
			replacement, after, ok2 := cutSlash(after)
			if !ok || !ok1 || !ok2 {
				return Mapping{}, fmt.Errorf("%q is not a rule; write RULE:pattern/replacement/, such as RULE:^CN=(.*?),.*$/$1/, or DEFAULT", rest)
			}
			whole, err := compileWhole(pattern)
			if err != nil {
				return Mapping{}, err
			}
			change, err := newSubstitution(pattern, replacement, true)
			if err != nil {
				return Mapping{}, err
			}
			r := mappingRule{whole: whole, change: change}
			switch {
			case strings.HasPrefix(after, "L"):
				r.letters, after = lower, after[1:]
			case strings.HasPrefix(after, "U"):
				r.letters, after = upper, after[1:]
			}
			m.rules = append(m.rules, r)
			rest = after
		}
		if rest = strings.TrimSpace(rest); rest == "" {
			break
		}
		next, ok := strings.CutPrefix(rest, ",")
		if !ok {
			return Mapping{}, fmt.Errorf("there is no comma before %q; separate rules with commas", rest)
		}
		rest = strings.TrimSpace(next)
	}
	return m, nil
}

// cutSlash returns the text up to the next slash without a backslash before it, and what follows.
func cutSlash(s string) (before, after string, ok bool) {
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '/':
			return s[:i], s[i+1:], true
		}
	}
	return "", "", false
}

// Principal returns the principal of a certificate's subject, as Subject returns it. Without a rule that matches there is none.
func (m Mapping) Principal(subject string) (Principal, error) {
	if len(m.rules) == 0 {
		return Principal{Type: "User", Name: subject}, nil
	}
	for _, r := range m.rules {
		if r.whole == nil {
			return Principal{Type: "User", Name: subject}, nil
		}
		if strings.ContainsAny(subject, lineBreaks+lookalikes) || !r.whole.MatchString(subject) {
			continue
		}
		name := r.change.replace(subject, true)
		if r.letters != nil {
			name = r.letters(name)
		}
		return Principal{Type: "User", Name: name}, nil
	}
	return Principal{}, fmt.Errorf("no rule in ssl.principal.mapping.rules matches the certificate's subject %q; add one, or DEFAULT", subject)
}

// attributeName is the name of a type of attributes.
type attributeName struct {
	id   asn1.ObjectIdentifier
	name string
}

// attributes are the names that RFC 2253 has for types of attributes. Others are written as numbers.
var attributes = []attributeName{
	{asn1.ObjectIdentifier{2, 5, 4, 3}, "CN"}, {asn1.ObjectIdentifier{2, 5, 4, 6}, "C"}, {asn1.ObjectIdentifier{2, 5, 4, 7}, "L"},
	{asn1.ObjectIdentifier{2, 5, 4, 8}, "ST"}, {asn1.ObjectIdentifier{2, 5, 4, 10}, "O"}, {asn1.ObjectIdentifier{2, 5, 4, 11}, "OU"},
	{asn1.ObjectIdentifier{2, 5, 4, 9}, "STREET"}, {asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}, "DC"},
	{asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}, "UID"},
}

// rawAttribute is an attribute whose value is not decoded.
type rawAttribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// DistinguishedName returns the subject of a certificate, which is x509.Certificate.RawSubject, as RFC 2253 writes it
// and Java does, such as CN=node1,OU=kafka,O=Example. Kafka's principals and mapping rules are in this form.
func DistinguishedName(raw []byte) (string, error) {
	var sets []asn1.RawValue
	if _, err := asn1.Unmarshal(raw, &sets); err != nil {
		return "", fmt.Errorf("the certificate's subject cannot be read: %w", err)
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var relative []string
		for rest := set.Bytes; len(rest) > 0; {
			var a rawAttribute
			var err error
			if rest, err = asn1.Unmarshal(rest, &a); err != nil {
				return "", fmt.Errorf("the certificate's subject cannot be read: %w", err)
			}
			relative = append(relative, a.text())
		}
		parts = append(parts, strings.Join(relative, "+"))
	}
	return strings.Join(parts, ","), nil
}

// text returns the attribute as type=value.
func (a *rawAttribute) text() string {
	name := a.Type.String()
	i := slices.IndexFunc(attributes, func(known attributeName) bool { return known.id.Equal(a.Type) })
	if i >= 0 {
		name = attributes[i].name
	}
	var s string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &s); i < 0 || err != nil {
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	var b strings.Builder
	b.WriteString(name + "=")
	inner := strings.Trim(s, " ")
	lead := len(s) - len(strings.TrimLeft(s, " "))
	for at, r := range s {
		if strings.ContainsRune(",=+<>#;\"\\", r) || r == ' ' && (at < lead || at >= lead+len(inner)) {
			b.WriteByte('\\')
		}
		if r == 0 {
			b.WriteString(`\00`)
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}
