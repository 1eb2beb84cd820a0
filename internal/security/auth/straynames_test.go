package auth

import (
	"fmt"
	"testing"
)

func TestAPrincipalThatWasMeantToBeAnotherIsRefused(t *testing.T) {
	for _, text := range []string{
		"User:ann ", "User: ann", " User:ann", "User :ann", "user:ann", "User:User:ann", "User:ann\u00a0", "User:\u200bann",
		"User:ann\n", "User:", "Group: ops", "group:ops", "User:CN=ann, O=Shop", "User:CN = ann",
	} {
		if CheckPrincipal(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}

	for _, text := range []string{
		"User:ann", "User:*", "User:Ann Lee", "Group:Domain Users", `User:CN=Ann Lee,O=Shop\, Inc`, "User:urn:ann", "Role:a",
	} {
		if err := CheckPrincipal(text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestSuperUsersAreReadAsTheyWereMeant(t *testing.T) {
	list, err := ParsePrincipals("User: ann ; Group :ops;User:CN=bob, O=Shop")
	if got := fmt.Sprint(list); err != nil || got != "[User:ann Group:ops User:CN=bob, O=Shop User:CN=bob,O=Shop]" {
		t.Errorf("got %s, %v", got, err)
	}
}
