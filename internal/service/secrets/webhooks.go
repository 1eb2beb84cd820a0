package secrets

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// From these lengths, a part of a URL may be a token on its own: if it has digits, or else capitals.
const (
	minTokenBytes     = 8
	minMixedCaseBytes = 16
)

var webPatterns = sync.OnceValue(func() (p struct{ start, origin, publicName, variable, piece *regexp.Regexp }) {
	p.start = regexp.MustCompile(`(?i)^\s*https?://`)
	p.origin = regexp.MustCompile(`(?i)https?://(?:\$\{[^}]*\}|[^/?#])*/?`)
	// Schema registries and the issuers of OAuth tokens have logins of their own.
	p.publicName = regexp.MustCompile(`(?i)(registry|token|token\.endpoint)\.url$`)
	p.variable = regexp.MustCompile(`\$\{[^}]*\}|` + regexp.QuoteMeta(Hidden))
	p.piece = regexp.MustCompile(`[^/?#&=,\s]+`)
	return p
})

// findWebhookPaths returns what follows the host in the web addresses of a value. A webhook's path is its password, and nothing
// tells it from another path.
func findWebhookPaths(key, value string) (found []span) {
	p := webPatterns()
	isAddress := addressName().MatchString(key) && !strings.HasPrefix(value, "jdbc:")
	if p.publicName.MatchString(key) || !isAddress && !p.start.MatchString(value) {
		return nil
	}

	for start, one := range splitURLs(value) {
		// A password may have a slash, which does not end the host.
		blanked := replaceSpans(one, findLogin(one, true), func(login string) string { return strings.Repeat("x", len(login)) })

		if at := p.origin.FindStringIndex(blanked); at != nil && mayBeSecret(one[at[1]:]) {
			found = append(found, span{start + at[1], start + len(strings.TrimRight(one, ", "))})
		}
	}
	return found
}

// mayBeSecret reports whether the end of a URL has a path, or a token in its query. References and placeholders do not count.
func mayBeSecret(end string) bool {
	p := webPatterns()
	path, query, _ := strings.Cut(p.variable.ReplaceAllString(end, ""), "?")
	return p.piece.MatchString(path) || slices.ContainsFunc(p.piece.FindAllString(query, -1), isToken)
}

// isToken reports whether a part of a URL looks random. A plain word may be a topic's name, which messages have to show.
func isToken(piece string) bool {
	return len(piece) >= minTokenBytes && strings.ContainsAny(piece, "0123456789") ||
		len(piece) >= minMixedCaseBytes && piece != strings.ToLower(piece)
}

// pathSpellings returns the forms in which a message may repeat the path at a place in a value.
func pathSpellings(value string, at span) (forms []string) {
	p := webPatterns()
	end := value[at.start:at.end]
	path, _, _ := strings.Cut(end, "?")

	// A request has other text in place of each placeholder.
	for _, part := range slices.Concat(p.variable.Split("/"+end, -1), p.variable.Split("/"+path, -1)) {
		pieces := p.piece.FindAllString(part, -1)

		// A single word keeps its slash, so that it stays visible elsewhere.
		if len(pieces) > 1 || slices.ContainsFunc(pieces, isToken) {
			part = strings.TrimPrefix(part, "/")
		}

		// Hiding the path /api would garble the host api.example.
		if len(pieces) > 0 && !strings.Contains(value[:at.start], part) {
			forms = append(forms, part)
		}
		forms = append(forms, slices.DeleteFunc(pieces, func(piece string) bool { return !isToken(piece) })...)
	}

	for _, form := range slices.Clone(forms) {
		if plain, err := url.PathUnescape(form); err == nil {
			forms = append(forms, plain, (&url.URL{Path: plain}).EscapedPath())
		}

		// As an answer quotes it in a query, in JSON and in HTML.
		forms = append(forms, url.QueryEscape(form), strings.ReplaceAll(form, "/", `\/`), strings.ReplaceAll(form, "/", "&#x2F;"))
	}

	slices.Sort(forms)
	return slices.Compact(forms)
}
