package config

import (
	"slices"
	"strings"
)

// minSlipLength is the length of the shortest key that can be misspelled. One letter turns a shorter word into another word.
const minSlipLength = 4

// IsSlip reports whether name is one slip away from key: a letter is wrong, missing, extra or swapped with its neighbor, or two
// neighboring words are swapped. Letter case and the kind of separator are not counted, so they may be the only difference.
//
// The keys of plugins and of other products are unknown too, so only such a near miss is safe to refuse.
func IsSlip(name, key string) bool {
	if name == key || len(key) < minSlipLength {
		return false
	}

	name, key = foldKey(name), foldKey(key)
	if Distance(name, key, 2) < 2 || strings.ReplaceAll(name, ".", "") == strings.ReplaceAll(key, ".", "") {
		return true
	}
	if len(name) != len(key) {
		return false
	}

	words := strings.Split(key, ".")
	for i := 1; i < len(words); i++ {
		swapped := slices.Clone(words)
		slices.Reverse(swapped[i-1 : i+1])
		if strings.Join(swapped, ".") == name {
			return true
		}
	}

	return false
}

// Intended returns the key of scope from which name is one slip away, or "".
func (s *Set) Intended(scope Scope, name string) string {
	for _, k := range s.sorted[scope] {
		if IsSlip(name, k.Name) {
			return k.Name
		}
	}

	return ""
}

func foldKey(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' {
			return '.'
		}
		return r
	}, strings.ToLower(name))
}
