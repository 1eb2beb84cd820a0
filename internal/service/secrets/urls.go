package secrets

import (
	"cmp"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// urlPatterns find passwords in URLs. They do not parse, because errors repeat exactly those URLs that no parser accepts.
var urlPatterns = sync.OnceValue(func() (p struct {
	next, login, bareLogin, port, token, oracle, parameter, secret *regexp.Regexp
}) {
	const user = `(?:\$\{[^}]*\}|[^/:?#\s\[])*`

	p.next = regexp.MustCompile(`[,\s][\w+:-]+://`)
	// A password may have any character unescaped, so it ends at the last @.
	p.login = regexp.MustCompile(`(?s):/{1,3}` + user + `:(.*)@`)
	p.bareLogin = regexp.MustCompile(`(?s)^\s*` + user + `:([^/].*)@`)
	p.port = regexp.MustCompile(`^\d{1,5}(?:,[^@/]*)?(?:/|\?[^@]*=)`)
	p.token = regexp.MustCompile(`(?i)(?:http|ws)s?://([^/:@?#\s]+)@[^@:/]*(?::\d+)?(?:[/?#]|$)`)
	p.oracle = regexp.MustCompile(`(?is)jdbc:oracle:\w+:[^/@]*/(.*)@`)
	p.parameter = regexp.MustCompile(`[?&;:,(#] *([\w.%-]+)=`)
	p.secret = regexp.MustCompile(`(?i)(pas+w[or]*[dt]\d?|pwd|passphrase|token|secret|` +
		`(api|access|secret|private|account)[_.-]?key|` +
		`signature|credentials?|authorization|(^|[_.-])(pass|pw|sig|auth))$`)
	return p
})

// span is a part of a text, in bytes.
type span struct{ start, end int }

// findURLPasswords returns the passwords in one URL or a list of them, in order and without overlaps. With isAddress, the text is
// known to name a server, even if it has no scheme.
func findURLPasswords(text string, isAddress bool) (found []span) {
	if !strings.ContainsAny(text, "@=") {
		return nil
	}

	for start, one := range splitURLs(text) {
		for _, s := range slices.Concat(findLogin(one, isAddress), findParameters(one)) {
			found = append(found, span{start + s.start, start + s.end})
		}
	}
	return merge(found)
}

// splitURLs yields each URL of a list, with its position.
func splitURLs(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		start := 0
		for _, next := range append(urlPatterns().next.FindAllStringIndex(text, -1), []int{len(text)}) {
			if !yield(start, text[start:next[0]]) {
				return
			}
			start = next[0]
		}
	}
}

// findLogin returns the password before the host, or a token that appears there on its own.
func findLogin(text string, isAddress bool) []span {
	p := urlPatterns()
	login := p.login
	if isAddress && !strings.Contains(text, ":/") {
		login = p.bareLogin
	}

	for _, pattern := range []*regexp.Regexp{p.oracle, login, p.token} {
		at := pattern.FindStringSubmatchIndex(text)
		if at == nil {
			continue
		}

		// In host:8080/users/a@b, the colon begins a port.
		if pattern != login || !p.port.MatchString(text[at[2]:]) {
			return []span{{at[2], at[3]}}
		}
	}
	return nil
}

// findParameters returns the values of secret parameters, in a query and in the other forms of JDBC URLs.
func findParameters(text string) (found []span) {
	p := urlPatterns()
	isURL := strings.Contains(text, "://") || strings.Contains(text, "jdbc:")

	end := 0
	for _, at := range p.parameter.FindAllStringSubmatchIndex(text, -1) {
		separator, start := text[at[0]], at[1]
		name, err := url.QueryUnescape(text[at[2]:at[3]])
		if err != nil || start < end || !p.secret.MatchString(name) || !isURL && !strings.ContainsRune("?&;", rune(separator)) {
			continue
		}

		end = start + valueLength(text[start:], separator)
		found = append(found, span{start, end})
	}
	return found
}

// valueLength returns the length of a parameter's value at the start of text. separator is the character before the parameter.
func valueLength(text string, separator byte) int {
	terminators := "&"
	switch separator {
	case ';', ':':
		terminators = ";"
	case ',', '(':
		terminators = ",)"
	}

	// Braces quote a value, or are part of a reference.
	quoted := 0
	if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "${") {
		quoted = cmp.Or(strings.IndexByte(text, '}')+1, len(text))
	}

	if n := strings.IndexAny(text[quoted:], terminators); n >= 0 {
		return quoted + n
	}
	return len(text)
}

func merge(spans []span) (merged []span) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.start, b.start) })

	for _, s := range spans {
		if last := len(merged) - 1; last >= 0 && s.start <= merged[last].end {
			merged[last].end = max(merged[last].end, s.end)
		} else if s.end > s.start {
			merged = append(merged, s)
		}
	}
	return merged
}

// replaceSpans replaces parts of a text with what replace returns for each.
func replaceSpans(text string, spans []span, replace func(string) string) string {
	var b strings.Builder
	end := 0
	for _, s := range spans {
		b.WriteString(text[end:s.start])
		b.WriteString(replace(text[s.start:s.end]))
		end = s.end
	}
	return b.String() + text[end:]
}

// urlSpellings returns the forms in which a message may repeat the password of a URL.
func urlSpellings(password string) []string {
	forms := []string{password}
	for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
		if plain, err := unescape(password); err == nil {
			inLogin := strings.TrimPrefix(url.UserPassword("", plain).String(), ":")
			forms = append(forms, plain, inLogin, url.QueryEscape(plain), url.PathEscape(plain))
		}
	}

	// A parser cuts a password at a character that should have been escaped, and reports the pieces as a port, a host or a path.
	isDelimiter := func(r rune) bool { return strings.ContainsRune("/?#@,;:& ", r) }
	if pieces := strings.FieldsFunc(password, isDelimiter); len(pieces) > 0 && pieces[0] != password {
		forms = append(forms, pieces...)

		// A short piece would stay in `invalid port ":ab"`. The whole password has the colon too, so that it remains
		// the longer match.
		if len(pieces[0]) < minScrubbed {
			forms = append(forms, ":"+pieces[0], ":"+password)
		}
	}
	if before, _, ok := strings.Cut(password, "#"); ok && before != "" { // the errors of net/url end there
		forms = append(forms, ":"+before)
	}
	if i := strings.IndexByte(password, '%'); i >= 0 {
		forms = append(forms, password[i:min(i+len("%00"), len(password))])
	}

	slices.Sort(forms)
	return slices.Compact(forms)
}
