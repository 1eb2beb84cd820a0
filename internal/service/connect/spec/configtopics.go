package spec

import (
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/confidential"
)

// JavaSuffix follows the names of Klamm's group and topics in the names that Java's workers use. With a plain "-java", Klamm
// might take over the topics of workers that a team runs itself.
const JavaSuffix = "-klamm-java"

// ConfigTopics returns a pattern for the whole names of the topics with connectors' passwords, which means the same in Go and in
// Java. A sink's topics.regex leaves them out, so only a sink that names one sends those passwords anywhere.
func (w *Worker) ConfigTopics() string {
	own := regexp.QuoteMeta(w.Topic("config").Name)
	return `\A(?:` + own + "|" + confidential.TopicPrefix + ")(?:" + JavaSuffix + `.*)?\z`
}

// patternForJava returns a sink's topics.regex without the config topics. A pattern that cannot match them stays as it is.
func (w *Worker) patternForJava(pattern string) string {
	trimmed := strings.TrimSpace(pattern)
	own := w.Topic("config").Name
	names := []string{own, own + JavaSuffix, confidential.TopicPrefix, confidential.TopicPrefix + JavaSuffix}

	// Only Java knows what a reference stands for, or a pattern with syntax that Go lacks.
	whole, _, err := config.Pattern(trimmed)
	if err == nil && !strings.Contains(trimmed, "${") && !slices.ContainsFunc(names, whole.MatchString) {
		return pattern
	}

	return "(?!" + w.ConfigTopics() + ")(?:" + trimmed + ")"
}
