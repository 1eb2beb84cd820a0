package mirrors

import (
	"fmt"
	"maps"
	"slices"
)

// PromotionWarnings says where the old cluster's scheduler would still deliver delayed records after a promotion of some topics.
// The promotion cannot notice that by waiting, because a record may be due in a year. Nor can it refuse, because all is well if
// none becomes due before the topics are reversed or the scheduler stops.
func (d *Description) PromotionWarnings(topics []string) (warnings []string) {
	promoted := map[string]bool{}
	for _, name := range topics {
		promoted[name] = true
	}
	for _, t := range d.Topics {
		promoted[t.Name] = promoted[t.Name] && t.isCopy || t.State == StatePromoted
	}

	for _, topic := range slices.Sorted(maps.Keys(d.deliveries)) {
		target := d.deliveries[topic]
		what := fmt.Sprintf("the old cluster's scheduler still delivers the delayed records of %s to %s", topic, target)

		switch {
		case !slices.Contains(topics, topic) && !slices.Contains(topics, target):
		case promoted[topic] && promoted[target]:
			warnings = append(warnings, fmt.Sprintf("%s, so both clusters will deliver those that are pending; "+
				"stop that scheduler first, or run klamm mirror reverse %s %s %s before the next one is due",
				what, d.Name, target, topic))
		case promoted[target]:
			warnings = append(warnings, fmt.Sprintf("%s, so those that are pending will reach only the old topic; "+
				"promote %s together with it", what, topic))
		default:
			warnings = append(warnings, fmt.Sprintf("%s, and no scheduler delivers the new ones while %s is a copy; "+
				"promote both together", what, target))
		}
	}
	return warnings
}
