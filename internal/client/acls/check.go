package acls

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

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
	switch {
	case kind == auth.Topic && strings.ContainsFunc(e.ResourceName, unicode.IsSpace):
		return fmt.Errorf("the resource %q has a space, which no topic has in its name; remove the space", ResourceText(e))
	case e.PatternType == acl.Prefixed && auth.TrimName(e.ResourceName) != "":
		return auth.CheckName(kind.String(), e.ResourceName+"*") // a prefix may end between two words
	}

	return auth.CheckName(kind.String(), e.ResourceName)
}
