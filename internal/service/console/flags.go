package console

import (
	"regexp"
	"slices"
	"strings"
)

// withFieldNames rewrites a failure of package client, which names the flags of klamm group seek where the page has fields.
func withFieldNames(text string) string {
	fields := map[string]string{"--to": "the target", "--by": "the distance", "--to-group": "the other group"}
	if strings.Contains(text, "klamm ") {
		return text
	}
	return regexp.MustCompile(`\B--[a-z-]+`).ReplaceAllStringFunc(text, func(flag string) string {
		if field, ok := fields[flag]; ok {
			return field
		}
		return flag
	})
}

// adviceWithoutFlags keeps whole commands, which a user can copy. It turns -X into keys of the console, and drops other advice
// that is only about flags.
func adviceWithoutFlags(try string) string {
	flag := regexp.MustCompile(`(^| )--?[a-zA-Z]`)
	if strings.Contains(try, "klamm ") || !flag.MatchString(try) {
		return try
	}
	if strings.HasPrefix(try, "-X ") {
		return "these keys in the console's configuration: " + strings.ReplaceAll(try, "-X ", "")
	}
	if strings.HasPrefix(try, "-b ") {
		return "another address in the console's bootstrap.servers"
	}
	return strings.Join(slices.DeleteFunc(strings.Split(try, "; "), flag.MatchString), "; ")
}
