package properties

import (
	"fmt"
	"strings"
)

// StrayHint explains an entry whose Continues is set, without quoting it.
func (e Entry) StrayHint() string {
	return fmt.Sprintf("this line seems to continue %s; end each line of that value except the last with a backslash, and no space after it",
		e.Continues)
}

// markStrays sets Continues. Neither PEM nor the name of a usual JAAS option has a dot, while almost every key has one.
func markStrays(entries []Entry) {
	owner, inPEM := "", false
	for i := range entries {
		e := &entries[i]
		option := strings.HasSuffix(owner, "jaas.config") && e.looksLikeOption()
		if !strings.Contains(e.Key, ".") && (inPEM || option || owner != "" && e.Key == "-----BEGIN") {
			e.Continues = owner
		} else {
			owner, inPEM = e.Key, false
		}
		line := e.Key + e.Value
		if begin, end := strings.LastIndex(line, "-----BEGIN"), strings.LastIndex(line, "-----END"); begin != end {
			inPEM = begin > end
		}
	}
}

// looksLikeOption reports whether the entry has the quotation marks or the semicolon of JAAS.
func (e Entry) looksLikeOption() bool {
	return strings.ContainsAny(e.Key+e.Value, `"';`)
}
