package auth

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ShortNames makes names of principals from names in Kerberos (sasl.kerberos.principal.to.local.rules).
type ShortNames struct {
	realm string
	rules []shortRule
}

// shortRule is one rule. A rule without a format is DEFAULT.
type shortRule struct {
	components int            // how many a name must have
	format     []piece        // makes a text from the realm, which is group 0, and the components
	match      *regexp.Regexp // must match the whole text; may be nil
	change     *substitution  // of the text; may be nil
	all        bool           // whether it changes every match, or only the first
	letters    func(string) string
}

// shortSyntax is the form of a rule: RULE:[n:format](match)s/pattern/replacement/g, with L or U behind it for lower or upper case.
var shortSyntax = regexp.MustCompile(`^RULE:\[(\d*):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g?))?/?([LU]?)$`)

// components finds references in a format. $ needs a number.
var components = regexp.MustCompile(`\$(\d*)`)

// ParseShortNames reads rules. DEFAULT applies to names in the default realm, and keeps their first component.
func ParseShortNames(rules []string, realm string) (ShortNames, error) {
	s := ShortNames{realm: realm}
	for _, text := range rules {
		if text == "DEFAULT" {
			s.rules = append(s.rules, shortRule{})
			continue
		}
		r, err := parseShortRule(text)
		if err != nil {
			return ShortNames{}, fmt.Errorf("%q: %w", text, err)
		}
		s.rules = append(s.rules, r)
	}
	return s, nil
}

func parseShortRule(text string) (r shortRule, err error) {
	at := shortSyntax.FindStringSubmatchIndex(text)
	if at == nil {
		return r, fmt.Errorf("this is not a rule; write DEFAULT, or RULE:[2:$1@$0](pattern)s/pattern/replacement/, without commas")
	}
	part := func(n int) string { return text[max(at[2*n], 0):max(at[2*n+1], 0)] }
	if r.components, err = strconv.Atoi(part(1)); err != nil {
		return r, fmt.Errorf("there is no number of components before the colon; write 1 or 2")
	}
	format, end := part(2), 0
	for _, m := range components.FindAllStringSubmatchIndex(format, -1) {
		n, err := strconv.Atoi(format[m[2]:m[3]])
		if err != nil || n > r.components {
			return r, fmt.Errorf("%s is not a component; write $0 for the realm, or $1 to $%d", format[m[0]:m[1]], r.components)
		}
		r.format = append(r.format, piece{text: format[end:m[0]], group: -1}, piece{group: n})
		end = m[1]
	}
	r.format = append(r.format, piece{text: format[end:], group: -1})
	if at[2*3] >= 0 {
		if r.match, err = compileWhole(part(3)); err != nil {
			return r, err
		}
	}
	if at[2*4] >= 0 {
		if r.change, err = newSubstitution(part(4), part(5), false); err != nil {
			return r, err
		}
	}
	r.all = part(6) == "g"
	switch part(7) {
	case "L":
		r.letters = lower
	case "U":
		r.letters = upper
	}
	return r, nil
}

// Principal returns the principal of somebody whose name in Kerberos consists of these components, as alice/admin does, and a realm.
// The first rule that fits counts.
func (s ShortNames) Principal(name []string, realm string) (Principal, error) {
	full := strings.Join(name, "/") + "@" + realm
	parts := append([]string{realm}, name...)
	for _, p := range parts {
		if strings.ContainsAny(p, "/@"+lineBreaks+lookalikes) {
			return Principal{}, fmt.Errorf("a part of the Kerberos name %q has a character that no name may have, such as a slash, an @ or a line break", full)
		}
	}
	if len(name) < 1 || len(name) > 2 {
		return Principal{}, fmt.Errorf("the Kerberos name %q has %d parts before the realm instead of one or two", full, len(name))
	}
	for _, r := range s.rules {
		short, ok := r.apply(parts, s.realm)
		if !ok {
			continue
		}
		if strings.ContainsAny(short, "/@") {
			return Principal{}, fmt.Errorf("a rule in sasl.kerberos.principal.to.local.rules makes %q of the Kerberos name %q; a principal has a name without / and @", short, full)
		}
		return Principal{Type: "User", Name: short}, nil
	}
	return Principal{}, fmt.Errorf("no rule in sasl.kerberos.principal.to.local.rules applies to the Kerberos name %q; DEFAULT is for the realm %q alone", full, cmp.Or(s.realm, "?"))
}

// apply returns what a rule makes of a name; ok is false if the rule is for others.
func (r *shortRule) apply(parts []string, realm string) (short string, ok bool) {
	if r.format == nil {
		return parts[1], parts[0] == realm
	}
	if len(parts)-1 != r.components {
		return "", false
	}
	for _, p := range r.format {
		if short += p.text; p.group >= 0 {
			short += parts[p.group]
		}
	}
	if r.match != nil && !r.match.MatchString(short) {
		return "", false
	}
	if r.change != nil {
		short = r.change.replace(short, r.all)
	}
	if r.letters != nil {
		short = r.letters(short)
	}
	return short, true
}
