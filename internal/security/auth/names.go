package auth

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// spacedSubject finds the spaces that tools such as keytool and openssl print in the subject of a certificate.
var spacedSubject = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\\],) *(CN|OU|O|L|ST|C|DC|UID|STREET) *= *`)
})

// TrimName returns a name without the spaces and invisible characters at its ends, which copying and pasting leaves behind.
func TrimName(name string) string {
	return strings.TrimFunc(name, func(r rune) bool { return unicode.IsSpace(r) || unicode.In(r, unicode.Cc, unicode.Cf) })
}

// CheckName refuses a name that has a stray space. noun says what has the name, such as "user".
func CheckName(noun, name string) error {
	switch meant := TrimName(name); {
	case meant == "":
		return fmt.Errorf("the name of the %s is empty", noun)
	case meant != name:
		return fmt.Errorf("the %s %q has a space at one end, so it would not match %q; remove the space", noun, name, meant)
	}

	return nil
}

// CheckUser refuses the name of a user that was meant to be another: one with a stray space, or with the type of a principal.
func CheckUser(name string) error {
	if err := CheckName("user", name); err != nil {
		return err
	}

	kind, rest, isTyped := strings.Cut(name, ":")
	switch kind = TrimName(kind); {
	case isTyped && strings.EqualFold(kind, "User"):
		return fmt.Errorf("the user %q begins with %s:, which is no part of a name; write %s", name, kind, TrimName(rest))
	case isTyped && strings.EqualFold(kind, GroupType):
		return fmt.Errorf("%q is a group; name a user", name)
	case compactSubject(name) != name:
		return fmt.Errorf("the user %q has spaces that the subject of a certificate lacks; write %q", name, compactSubject(name))
	}

	return nil
}

// CheckOneUser is like CheckUser, and also refuses *, which stands for everybody in ACLs and for nobody elsewhere.
func CheckOneUser(name string) error {
	if name == "*" {
		return errors.New("* stands for all users only in an ACL; name one user")
	}

	return CheckUser(name)
}

// CheckPrincipal refuses a principal such as User:alice if it was meant to be another.
func CheckPrincipal(text string) error {
	kind, name, _ := strings.Cut(text, ":")
	if kind == "User" {
		return CheckUser(name)
	}

	for _, known := range []string{"User", GroupType} {
		if kind != known && strings.EqualFold(TrimName(kind), known) {
			return fmt.Errorf("the principal %q would match nobody; write %s:%s", text, known, TrimName(name))
		}
	}
	return CheckName(strings.ToLower(kind), name)
}

// compactSubject writes the subject of a certificate as principals have it (RFC 2253). It leaves other names as they are.
func compactSubject(name string) string {
	if !strings.Contains(name, "=") {
		return name
	}

	return spacedSubject().ReplaceAllString(name, "$1$2=")
}
