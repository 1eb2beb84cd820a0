package secrets

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
)

// minScrubbed is the length below which a secret is only removed where it is quoted, or is in a URL. Removing it everywhere would
// garble the text, and so reveal it.
const minScrubbed = 4

var word = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^\s"]*[@=][^\s"]*`) })

// Scrubber removes secrets from messages. Every message about a connector or a mirror leaves its service through one.
type Scrubber struct{ known *strings.Replacer }

// NewScrubber returns a scrubber for some secrets.
func NewScrubber(secrets []string) Scrubber {
	replacements := map[string]string{}
	for _, secret := range secrets {
		secret = strings.TrimSpace(secret)
		if secret == "" {
			continue
		}

		quoted := strconv.Quote(secret)
		replacements[quoted] = Hidden
		if len(secret) < minScrubbed {
			replacements[":"+secret+"@"] = ":" + Hidden + "@"
			if strings.HasPrefix(secret, ":") { // the end of a quoted URL that was cut inside its password
				replacements[secret+`"`] = Hidden + `"`
			}
			continue
		}
		replacements[secret] = Hidden
		replacements[quoted[1:len(quoted)-1]] = Hidden // inside a longer text that is quoted
	}

	// A message that passes two scrubbers keeps its marks, even if a secret is "hidden".
	replacements[Hidden] = Hidden

	longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) }
	var pairs []string
	for _, text := range slices.SortedFunc(maps.Keys(replacements), longestFirst) {
		pairs = append(pairs, text, replacements[text])
	}
	return Scrubber{strings.NewReplacer(pairs...)}
}

// Scrub removes the secrets, and the passwords of URLs that are not in the configuration, such as the target of a redirect.
func (s Scrubber) Scrub(message string) string {
	if s.known != nil {
		message = s.known.Replace(message)
	}

	return word().ReplaceAllStringFunc(message, func(text string) string {
		return replaceSpans(text, findURLPasswords(text, false), HideUnlessReference)
	})
}

// Logger returns a logger that passes events on to log without the secrets.
func (s Scrubber) Logger(log *slog.Logger) *slog.Logger {
	return slog.New(scrubbingHandler{log.Handler(), s})
}

// scrubbingHandler removes secrets from log events.
type scrubbingHandler struct {
	slog.Handler
	scrubber Scrubber
}

// Handle implements slog.Handler.
func (h scrubbingHandler) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, h.scrubber.Scrub(r.Message), r.PC)
	for attr := range r.Attrs {
		clean.AddAttrs(h.scrubAttr(attr))
	}
	return h.Handler.Handle(ctx, clean)
}

// WithAttrs implements slog.Handler.
func (h scrubbingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return scrubbingHandler{h.Handler.WithAttrs(client.Map(attrs, h.scrubAttr)), h.scrubber}
}

// WithGroup implements slog.Handler.
func (h scrubbingHandler) WithGroup(name string) slog.Handler {
	return scrubbingHandler{h.Handler.WithGroup(name), h.scrubber}
}

func (h scrubbingHandler) scrubAttr(attr slog.Attr) slog.Attr {
	if attr.Key == "event" { // alerts match on it
		return attr
	}

	switch value := attr.Value.Resolve(); value.Kind() {
	case slog.KindGroup:
		attr.Value = slog.GroupValue(client.Map(value.Group(), h.scrubAttr)...)
	case slog.KindString, slog.KindAny:
		// A value without secrets keeps its type.
		text := fmt.Sprint(value.Any())
		if clean := h.scrubber.Scrub(text); clean != text {
			attr.Value = slog.StringValue(clean)
		}
	}
	return attr
}
