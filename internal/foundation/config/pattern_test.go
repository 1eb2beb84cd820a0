package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestPatternsMatchWholeNames(t *testing.T) {
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprintf("a-department.its-%d-topic", i*7919))
	}
	for _, c := range []struct{ pattern, prefix, yes, no string }{
		{"orders-.*", "orders-", "orders-eu", "old-orders-eu"},
		{"^orders-.*", "orders-", "orders-", "orders"},
		{"^a$", "a", "a", "ab"},
		{"a|bc", "", "bc", "ac"},
		{"ab?", "a", "ab", "abb"},
		{"(?i)ab", "", "AB", "abc"},
		{"", "", "", "a"},
		{`[a-zA-Z0-9._-]{1,249}`, "", strings.Repeat("x", 249), strings.Repeat("x", 250)},
		{`\p{Greek}+`, "", "αβγ", "abc"},
		{strings.Join(names, "|"), "a-department", names[999], "a-department.its--topic"},
	} {
		whole, prefix, err := Pattern(c.pattern)
		if err != nil {
			t.Errorf("%.50q: %v", c.pattern, err)
		} else if prefix != c.prefix || !whole.MatchString(c.yes) || whole.MatchString(c.no) || !strings.HasPrefix(c.yes, prefix) {
			t.Errorf("%.50q: prefix %q, matches %q: %v, matches %q: %v", c.pattern, prefix, c.yes, whole.MatchString(c.yes), c.no, whole.MatchString(c.no))
		}
	}
}

func TestPatternsThatCostMuchAreRefused(t *testing.T) {
	for _, pattern := range []string{
		"a)|(?:b", "[", `(?!a)`,
		strings.Repeat("(", 999) + "a" + strings.Repeat(")", 999), // valid, but not as a part of another one
		`((a{100}){100}){100}`,
		`(?:.{1000}){1,1000}`,
		`(?:\w{1000}|){3}`,
		strings.Repeat(`\pL`, 10_000),
		strings.Repeat(`(?i)[b-\x{1e942}]`, 1000),
		strings.Repeat(`(?i)[b-𞥂]`, 1000),
		strings.Repeat(".*a|", 8000),
		strings.Repeat("a", 1<<20),
	} {
		if _, _, err := Pattern(pattern); err == nil {
			t.Errorf("%.50q was accepted", pattern)
		}
	}
}
