package acls

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// topicCharacters are all that the name of a topic may have.
const topicCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// Check refuses new entries whose principal or resource was meant to be another, and denials that would never apply. Brokers
// accept them, as Kafka does. Entries that exist already can be listed and revoked whatever they say.
func Check(entries ...acl.Entry) error {
	for _, e := range entries {
		if err := auth.CheckPrincipal(e.Principal); err != nil {
			return err
		}
		if err := checkResource(e); err != nil {
			return err
		}
		if err := CheckHost(e.Host); err != nil && e.PermissionType == acl.Deny {
			return fmt.Errorf("the denial would never apply to %w", err)
		}
	}

	return nil
}

func checkResource(e acl.Entry) error {
	kind := auth.ResourceType(e.ResourceType)
	isEveryName := e.ResourceName == "*" && e.PatternType == acl.Literal
	illegal := []rune(strings.TrimLeft(e.ResourceName, topicCharacters))

	switch {
	case kind == auth.Topic && strings.ContainsFunc(e.ResourceName, unicode.IsSpace):
		return fmt.Errorf("the resource %q has a space, which no topic has in its name; remove the space", ResourceText(e))
	case kind == auth.Topic && len(illegal) > 0 && !isEveryName:
		return fmt.Errorf("the resource %q has %q, which no topic has in its name; "+
			"name one topic, or a prefix with one * at its end", ResourceText(e), illegal[0])
	case e.PatternType == acl.Prefixed && auth.TrimName(e.ResourceName) != "":
		return auth.CheckName(kind.String(), e.ResourceName+"*") // a prefix may end between two words
	}

	return auth.CheckName(kind.String(), e.ResourceName)
}
