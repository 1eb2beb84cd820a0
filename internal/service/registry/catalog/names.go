package catalog

import (
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

const (
	// DefaultContext is the context of subjects without a prefix. The names of all contexts begin with a dot.
	DefaultContext = "."
	// AllContexts begins a subject prefix that matches in every context.
	AllContexts = ":*:"
	// MaxSubjectLength is the limit on the name of a subject, in bytes.
	MaxSubjectLength = 1000

	// globalContext has no subjects. Its settings apply to all contexts.
	globalContext = ".__GLOBAL"
)

var validContext = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\.[-\w.]{0,254}$`) })

// Split returns the context of a subject, and its name within that context. ":.test:orders-value" is in the context ".test".
func Split(subject string) (context, name string) {
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		context, name, _ = strings.Cut(rest, ":")
		return "." + context, name
	}
	return DefaultContext, subject
}

// Qualify puts a subject into a context, unless it names one itself. The context may lack its leading dot. A subject of the
// default context loses its prefix. The empty name stands for the context itself.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = Split(subject)
	}
	if context = strings.TrimPrefix(strings.Trim(context, ":"), "."); context == "" {
		return subject
	}
	return ":." + context + ":" + subject
}

// checkScope refuses the name of a new subject or context that clients could not use.
func checkScope(subject string) error {
	context, name := Split(subject)
	switch {
	case len(subject) > MaxSubjectLength:
		return Errorf(InvalidSubject, "The subject has %d bytes, and the limit is %d.", len(subject), MaxSubjectLength)
	case !validContext().MatchString(context):
		return Errorf(InvalidSubject, "Context %q is invalid. Use up to 255 letters, digits, dots, dashes and underscores.", context)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return Errorf(InvalidSubject, "Subject %q has a control character or is not UTF-8.", subject)
	case name == "__GLOBAL", name == "__EMPTY", name == ".", name == "..", strings.HasPrefix(name, AllContexts), strings.HasPrefix(name, ":."):
		return Errorf(InvalidSubject, "Subject %q is reserved. Choose another name.", subject)
	}
	return nil
}

// checkSubject is checkScope for a subject that gets versions.
func checkSubject(subject string) error {
	if context, name := Split(subject); name == "" || context == globalContext {
		return Errorf(InvalidSubject, "%q cannot have versions. Name a subject, such as orders-value.", subject)
	}
	return checkScope(subject)
}

// hasPrefix reports whether a subject begins with a prefix in the same context, or in any if the prefix begins with AllContexts.
func hasPrefix(subject, prefix string) bool {
	context, name := Split(subject)
	if rest, ok := strings.CutPrefix(prefix, AllContexts); ok {
		return strings.HasPrefix(name, rest)
	}
	prefixContext, rest := Split(prefix)
	return context == prefixContext && strings.HasPrefix(name, rest)
}
