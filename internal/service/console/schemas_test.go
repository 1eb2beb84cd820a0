package console

import (
	"fmt"
	"strings"
	"testing"
)

// An empty subject or a path of dots would address the registry's default level, or another route.
func TestNamesThatAURLWouldLoseAreRefused(t *testing.T) {
	for _, name := range []string{"", ".", ".."} {
		for _, handle := range []func(*request) (any, error){describeSubject, registerSchema, deleteSubject, controlConnector} {
			_, err := handle(serviceRequest(t, Options{}, "name="+name, fmt.Sprintf(`{"name":%q}`, name)))
			if err == nil || !strings.Contains(err.Error(), "is not the name of") {
				t.Errorf("%q: %v", name, err)
			}
		}
	}
}
